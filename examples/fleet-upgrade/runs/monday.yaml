# One execution of the plan, as `konfidence upgrade start ovens --name monday` creates it.
# It is not applied with the folder above: a run takes its snapshot at once, and would omit
# the ovens that Kratix has not deployed yet.
apiVersion: platform.syntasso.io/v1alpha1
kind: UpgradeRun
metadata:
  name: monday
spec:
  upgradePlanRef:
    name: ovens
