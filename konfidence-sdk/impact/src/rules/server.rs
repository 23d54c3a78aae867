//! The rules about what the API server refuses, or warns of.

declare! {
    /// An immutable field changes. The API server refuses that with "field is immutable", often after other objects have been applied.
    FixedField "fixed-field" [Refused, MayFail] Files("helm");
    harmful Set("Deployment web", "matchLabels: {app: web}", "matchLabels: {app: web, tier: front}");
    harmless Set("Deployment web", "labels: {app: web, tier: front}", "labels: {app: web, tier: front, team: shop}");
    fn immutable() "changes an immutable field", "", "restore it, or give the object another name";
    fn immutable_in_claim() "changes an immutable field", "", "restore it, or move the data to a new PVC yourself";
    fn immutable_in_set() "changes an immutable field", "", "restore it, or delete the object with `--cascade=orphan` and retry";
    fn immutable_claim_templates() "changes an immutable field", "",
        "restore it, or change its PVCs yourself, delete the object with `--cascade=orphan`, and retry";
    fn not_replaceable() "cannot be replaced as a whole", "the cluster has set immutable fields that the files lack",
        "remove --force or `Replace=true`";
    fn changed_job() "changes its pod template", "that is an immutable field for as long as the earlier Job exists",
        "give it another name or a `ttlSecondsAfterFinished`, or make it a hook";

    /// The user who deploys lacks an RBAC permission, so a request is "forbidden". Helm 3 ignores a failed deletion, and leaves the object.
    MissingRight "missing-right" [Refused, MayFail] Command("kubectl apply --as ci");
    given Run("kubectl create role ci --verb get,create,patch --resource ing,svc,deploy,sts,cm,secrets,pvc"),
        Run("kubectl create rolebinding ci --role ci --user ci");
    harmful Add("apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: web}");
    harmless Add("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: more}");
    fn forbidden(verb, resource) "is forbidden", "your user lacks the RBAC permission to {verb} {resource}",
        "use the credentials that deploy, or ask an admin for that permission";
    fn escalates() "is forbidden", "it grants RBAC permissions that your user does not have",
        "use the credentials that deploy, or ask an admin for those permissions";
    fn not_deleted() "stays in the cluster", "its deletion is denied, which Helm 3 ignores",
        "ask an admin to delete it, or for the RBAC permission to do so";
    fn forbidden_for_deployer() "needs an RBAC permission that the ServiceAccount konfidence-deployer lacks", "",
        "run `konfidence init --setup-only`, and have an admin apply the file for this cluster";

    /// The API server refuses the applier's request in a dry run. The object is invalid, exceeds a ResourceQuota, or is denied by an
    /// admission policy or a webhook. The files may be valid by themselves, and become invalid when they are merged with a manual edit.
    DryRun "dry-run" [Refused, MayFail] Command("kubectl apply");
    harmful Run("kubectl set env deployment/web PASSWORD=by-hand");
    harmless Run("kubectl set env deployment/web DEBUG=true");
    fn invalid() "is invalid", "", "--show-errors prints the server's reason";
    fn invalid_merged() "is invalid once it is merged with the live object", "the files alone are valid",
        "undo the manual edit of that field, or apply the object with `kubectl replace`";
    fn unknown_field() "has a field that its kind does not have", "", "correct its name or its indentation";
    fn duplicate_entry() "has an environment variable, a port or another entry twice", "its applier cannot merge such a list",
        "remove one of the two";
    fn without_merge_key() "has a list entry without a name or a port", "its applier cannot merge such a list", "complete the entry";
    fn stale_version() "names a resourceVersion or a uid that the live object does not have", "", "remove that field from the files";
    fn too_large() "is larger than the API server accepts", "", "split it, or keep its content elsewhere";
    fn annotation_too_long() "has more than 256 KiB of annotations", "client-side apply copies the whole object into one",
        "use server-side apply";
    fn denied(by) "is denied by {by}", "", "--show-errors prints the reason";
    fn webhook_down(name) "cannot be admitted", "the webhook {name} does not answer", "repair that webhook first";
    fn over_quota() "exceeds a ResourceQuota of its namespace", "", "free some of the quota, or have an admin raise it";
    fn refused_with(status) "is refused in a dry run, with the status {status}", "",
        "`konfidence render | kubectl apply --server-side --dry-run=server -f -` shows why" | "--show-errors prints the server's reason";

    /// The cluster lacks something that the release needs, such as a namespace or a CRD, or the command cannot work as it is given.
    Precondition "precondition" [Refused, EndangersData] Command("kubectl apply");
    harmful Set("Ingress shop", "networking.k8s.io/v1", "networking.k8s.io/v1beta1");
    harmless Set("Deployment web", "image: web:1.4", "image: web:1.5");
    fn kind_not_served(version) "has a kind that the cluster does not serve in {version}", "",
        "install its CRD first, or use a version that the cluster has";
    fn no_namespace() "does not exist", "", "correct the name, create it, or give Helm --create-namespace";
    fn forced_on_server() "uses server-side apply", "with that, Helm 4 refuses --force and --force-replace",
        "remove that option, or add --server-side=false";
    fn namespace_unseen(grant) "is shared, and its objects cannot be seen", "", "{grant}";
    fn cannot_stop_predecessor(grant) "has to wait for the end of the stateful workload that it replaces", "", "{grant}";
    fn was_detached() "was detached from this vector, which would undo all that has been deployed since", "", "push the present files";

    /// A server-side apply sets a field that another field manager has set to another value. The server answers "Apply failed with 1 conflict".
    FieldConflict "field-conflict" [Refused] Command("kubectl apply --server-side");
    harmful Run("kubectl scale deployment/web --replicas 5");
    harmless Run("kubectl scale deployment/web --replicas 5"), Set("Deployment web", "replicas: 3", "replicas: 5");
    fn conflict(managers) "sets a field that {managers} has set to another value", "",
        "write the live value into your files or leave the field out, or overwrite it with --force-conflicts";

    /// Pod Security admission forbids the new pods of a workload. The server accepts the workload itself, so the command succeeds, and no
    /// new pod is ever created.
    PodSecurity "pod-security" [Breaks, MayFail] Command("kubectl apply");
    given Run("kubectl label namespace $NAMESPACE pod-security.kubernetes.io/enforce=baseline");
    harmful Set("Deployment web", "securityContext: {}", "securityContext: {capabilities: {add: [NET_ADMIN]}}");
    harmless Set("Deployment web", "securityContext: {}", "securityContext: {runAsUser: 1000}");
    fn pods_forbidden(level) "would get no new pod", "its namespace enforces the Pod Security level {level}, which its pods violate",
        "correct their `securityContext`; --show-errors prints the server's list";
    fn pods_may_be_forbidden(level) "violates the Pod Security level {level}", "your user cannot see whether its namespace enforces that",
        "correct its `securityContext`; --show-errors prints the server's list";

    /// The API server accepts a changed object with a warning. It drops a field that it does not know, or the object uses something deprecated.
    ServerWarning "server-warning" [NoEffectYet, MayFail] Command("kubectl apply --validate=warn");
    harmful Set("Deployment web", "nodeSelector: {}", "nodeSelecter: {pool: fast}");
    harmless Set("Deployment web", "nodeSelector: {}", "nodeSelector: {pool: fast}");
    fn field_dropped() "sets a field that the server drops", "", "correct its name or its indentation";
    fn warned() "gets a warning from the API server", "", "--show-errors prints it";
}
