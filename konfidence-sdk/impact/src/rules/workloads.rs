//! The rules about how many pods run, and with what.

const BUDGET: &str = "apiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {name: web}\nspec: {minAvailable: 2, selector: {matchLabels: {app: web}}}";
const JOB: &str = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: migrate, annotations: {helm.sh/hook: pre-install}}\nspec: {template: {spec: {restartPolicy: Never, containers: [{name: migrate, image: 'web:1.4'}]}}}";

declare! {
    /// A workload loses most of its pods. That also happens when `replicas` is removed for an HPA, or stays in the files beside one.
    Replicas "replicas" [Breaks, Interrupts, MayFail] Files("helm");
    harmful Set("Deployment web", "replicas: 3", "replicas: 0");
    harmless Set("Deployment web", "replicas: 3", "replicas: 2");
    fn count_reset(count, autoscaler, least) "gets its replicas reset to {count}", "{autoscaler} keeps at least {least} pods",
        "leave `replicas` out of the files, and release that when the pods can carry the load";
    fn count_handed_over(count, autoscaler) "may fall from {count} pods to 1 when {autoscaler} takes over", "",
        "release it when one pod can carry the load, and set `minReplicas` to what it needs";
    fn stops_while_called(caller) "stops all its pods, which {caller} still calls", "", "keep one";
    fn stops_all() "stops all its pods", "", "keep one if anything still needs it";
    fn fewer_pods(from, to) "goes from at least {from} pods to {to}", "", "make sure that they carry the load";
    fn scales_nothing(target) "scales {target}, which the files no longer have", "", "name its successor";

    /// A PodDisruptionBudget (PDB) allows no eviction, so `kubectl drain` hangs.
    Budget "budget" [MayFail] Files("helm");
    given Add(BUDGET);
    harmful Set("Deployment web", "replicas: 3", "replicas: 2");
    harmless Set("Deployment web", "replicas: 3", "replicas: 4");
    fn blocks_drain(pods) "allows no eviction at a count of {pods}", "that blocks every drain of a node with such a pod",
        "set `maxUnavailable: 1`, or run more pods";

    /// New pods may find no node, and stay `Pending` with `FailedScheduling`.
    Scheduling "scheduling" [MayFail] Files("helm");
    harmful Set("Deployment web", "nodeSelector: {}", "nodeSelector: {pool: fast}");
    harmless Set("Deployment web", "nodeSelector: {}", "nodeSelector: {kubernetes.io/os: linux}");
    fn port_held() "waits for a new pod, whose hostPort the old pods hold", "", "set `maxUnavailable: 1`, so that an old pod makes room";
    fn needs_spare_node() "needs a spare node", "it waits for a new pod that must not run beside an old one",
        "set `maxUnavailable: 1`, so that an old pod makes room";
    fn needs_nodes(pods) "now needs a node or a zone for each of its {pods} pods", "",
        "make sure that there are as many, or make the rule a preferred one";
    fn needs_labelled_node(labels) "now needs a node with {labels}", "", "make sure that there is one, from which any PVCs can be reached";
    fn copy_repelled() "moves side by side, and its present pods keep the new ones from their nodes", "",
        "have as many free nodes as it has replicas, or make the rule a preferred one in a release before this one";

    /// A container's memory limit falls to a half or less, so that it may be `OOMKilled`.
    MemoryLimit "memory-limit" [MayFail, Breaks] Files("helm");
    harmful Set("Deployment web", "memory: 1Gi", "memory: 256Mi");
    harmless Set("Deployment web", "memory: 1Gi", "memory: 900Mi");
    fn no_memory(container, limit) "gives its container {container} the memory limit {limit}", "no container starts with less than a megabyte",
        "write the unit Mi or Gi; `m` is a thousandth of a byte";
    fn less_memory(container, from, to) "lowers the memory limit of its container {container} from {from} to {to}", "",
        "compare that with what it uses, since it is OOMKilled above that";

    /// A container gets much less time to start before its liveness probe kills it, which ends in `CrashLoopBackOff`.
    ProbeTime "probe-time" [MayFail] Files("helm");
    given Set("Deployment web", "readinessProbe: {", "livenessProbe: {initialDelaySeconds: 90, ");
    harmful Set("Deployment web", "initialDelaySeconds: 90", "initialDelaySeconds: 5");
    harmless Set("Deployment web", "initialDelaySeconds: 90", "initialDelaySeconds: 60");
    fn less_time(container, from, to) "kills its container {container} unless that answers in {to} s, where it had {from} s", "",
        "give it a `startupProbe` that covers its slowest start";

    /// The same image may no longer write to its root file system, or run as root.
    Restriction "restriction" [MayFail] Files("helm");
    harmful Set("Deployment web", "securityContext: {}", "securityContext: {runAsNonRoot: true}");
    harmless Set("Deployment web", "securityContext: {}", "securityContext: {runAsNonRoot: true, runAsUser: 1000}");
    fn root_read_only(container) "makes the files of its container {container} read-only", "it mounts no new folder to write to",
        "try the image with that setting first";
    fn root_forbidden(container) "forbids root for its container {container}", "it names no user, so the image has to name one by number",
        "try the image with that setting first";

    /// A workload gets an earlier version of its image. Tags without a version are not compared.
    OlderImage "older-image" [MayFail] Files("helm");
    harmful Set("Deployment web", "image: web:1.4", "image: web:1.3");
    harmless Set("Deployment web", "image: web:1.4", "image: web:1.10");
    fn older(from, to) "goes back from {from} to {to}, which may not know the present data", "",
        "make sure that you mean this version, and that no migration lies between the two";

    /// A Job runs a database migration, which no rollback takes back. Most releases have such a finding, so it shares a line with others.
    Migration "migration" [CannotBeUndone] Files("helm");
    given Add(JOB);
    harmful Set("Job migrate", "helm.sh/hook: pre-install", "helm.sh/hook: pre-upgrade");
    harmless Set("Deployment web", "image: web:1.4", "image: web:1.5");
    fn migrates() "migrates", "", "it has to suit the version that serves too";
    fn may_migrate() "migrates, unless the same Job was the last to succeed", "", "it has to suit the version that serves too";

    /// A workload stops all its pods before it starts new ones. Most releases have such a finding, so it shares a line with others.
    Recreate "recreate" [Interrupts] Files("helm");
    given Set("Deployment web", "type: RollingUpdate", "type: Recreate");
    harmful Set("Deployment web", "image: web:1.4", "image: web:1.5");
    harmless Set("Deployment web", "replicas: 3", "replicas: 4");
    fn stops_first() "stops all its pods before it starts new ones", "", "use RollingUpdate with `maxUnavailable: 0` if two versions can run at once";

    /// A workload behind a Service restarts without a readiness probe. Most releases have such a finding, so it shares a line with others.
    NoReadinessProbe "no-readiness-probe" [Interrupts] Files("helm");
    harmful Set("Deployment web", "readinessProbe:", "livenessProbe:");
    harmless Set("Deployment web", "image: web:1.4", "image: web:1.5");
    fn unprobed() "restarts without a readiness probe", "its new pods get requests before they answer", "add one";
}
