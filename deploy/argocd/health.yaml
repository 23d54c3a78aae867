# Health checks of Argo CD for all kinds of Konfidence, as a patch for its ConfigMap (docs/gitops.md):
#
#   kubectl --namespace argocd patch configmap argocd-cm --patch-file deploy/argocd/health.yaml
#
# All kinds share one script. Argo CD runs it without Lua's string library.
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
data:
  resource.customizations.health.konfidence.cloud_DeploymentTarget: &health |
    local spec, status = obj.spec or {}, obj.status or {}
    local conditions = {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local function is(name)
      return conditions[name] ~= nil and conditions[name].status == "True"
    end
    local function health(state, cause)
      local message = cause and cause.message or ""
      return {status = state, message = message ~= "" and message or cause and cause.reason or ""}
    end
    local ready = conditions.Ready

    if obj.kind == "Anchor" or obj.kind == "GateRecord" or obj.kind == "StageHistory" then
      return health("Healthy")
    end
    if obj.kind == "VectorPromotion" then
      local states = {Succeeded = "Healthy", Superseded = "Healthy", Failed = "Degraded"}
      return health(states[status.state or ""] or "Progressing", conditions.Succeeded or conditions.Approved)
    end

    if status.observedGeneration ~= nil and status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "the controller has not reported on this generation yet"}
    end
    if status.conditions == nil then
      -- No controller reports on an external template, or on a Stage without the domain delivery.
      if obj.kind == "VectorTemplate" or obj.kind == "Stage" then
        local mode = (obj.metadata.annotations or {})["konfidence.cloud/mode"]
        if mode ~= "assemble" then
          return health("Healthy")
        end
      end
      return {status = "Progressing", message = "no controller has reported yet"}
    end

    local has_ended = status.finishedAt ~= nil or status.supersededBy ~= nil
    if spec.suspend == true and not has_ended then
      return {status = "Suspended", message = "spec.suspend is true"}
    end
    if is("Stalled") then
      return health("Degraded", conditions.Stalled)
    end
    if is("Reconciling") then
      return health("Progressing", conditions.Reconciling)
    end
    if ready == nil then
      -- A deployer reports VectorDeployed first. An activation, an Approval and a restored run end without Ready.
      return health(obj.kind == "VectorDeployment" and "Progressing" or "Healthy", conditions.VectorDeployed)
    end
    if ready.status == "True" then
      return health("Healthy", ready)
    end
    -- A superseded run is not stalled, but will never complete.
    return health(ready.reason == "Superseded" and "Degraded" or "Progressing", ready)
  resource.customizations.health.konfidence.cloud_GateRecord: *health
  resource.customizations.health.konfidence.cloud_Landscape: *health
  resource.customizations.health.konfidence.cloud_Notifier: *health
  resource.customizations.health.konfidence.cloud_StageHistory: *health
  resource.customizations.health.konfidence.cloud_StagePolicy: *health
  resource.customizations.health.konfidence.cloud_Stage: *health
  resource.customizations.health.konfidence.cloud_StageVersion: *health
  resource.customizations.health.konfidence.cloud_VectorActivation: *health
  resource.customizations.health.konfidence.cloud_VectorDeployment: *health
  resource.customizations.health.konfidence.cloud_VectorPromotion: *health
  resource.customizations.health.konfidence.cloud_VectorPromotionConfig: *health
  resource.customizations.health.konfidence.cloud_VectorTemplate: *health
  resource.customizations.health.agent.konfidence.cloud_Anchor: *health
  resource.customizations.health.platform.syntasso.io_UpgradePlan: *health
  resource.customizations.health.platform.syntasso.io_UpgradeRun: *health
  resource.customizations.health.delivery.kokumi.dev_Approval: *health
  resource.customizations.health.delivery.kokumi.dev_Cluster: *health
  resource.customizations.health.delivery.kokumi.dev_Environment: *health
  resource.customizations.health.delivery.kokumi.dev_Kitchen: *health
  resource.customizations.health.delivery.kokumi.dev_Order: *health
  resource.customizations.health.delivery.kokumi.dev_Preparation: *health
  resource.customizations.health.delivery.kokumi.dev_Product: *health
  resource.customizations.health.delivery.kokumi.dev_Registry: *health
  resource.customizations.health.delivery.kokumi.dev_Serving: *health
