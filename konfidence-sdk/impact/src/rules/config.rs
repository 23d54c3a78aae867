//! The rules about ConfigMaps, Secrets and the permissions of pods.

const ROLE: &str = "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\nmetadata: {name: web}\nrules: [{apiGroups: [''], resources: [pods], verbs: [get, list]}]";
const BINDING: &str = "apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleBinding\nmetadata: {name: web}\nroleRef: {kind: Role, name: web}\nsubjects: [{kind: ServiceAccount, name: default}]";

declare! {
    /// A chart generates a secret value anew with each upgrade, as `randAlphaNum` does. A database keeps its first password.
    GeneratedValue "generated-value" [Breaks, MayFail] Command("helm upgrade");
    harmful Set("Secret login", "password: first", "password: '{{ randAlphaNum 16 }}'");
    harmless Set("Secret login", "password: first", r#"password: '{{ (lookup "v1" "Secret" .Release.Namespace "login").data.password | b64dec }}'"#);
    fn regenerated_for(keys, databases) "generates {keys} anew with every upgrade", "{databases} keeps the old value in its data",
        "name the present value in the stage's `secrets`, or have the chart keep it with `lookup`"
        | "pass the present value to the chart, or have the chart keep it with `lookup`";
    fn regenerated(keys) "generates {keys} anew with every upgrade", "what was stored, encrypted or signed with the old value no longer fits",
        "name the present value in the stage's `secrets`, or have the chart keep it with `lookup`"
        | "pass the present value to the chart, or have the chart keep it with `lookup`";

    /// A password or a key changes, on which stored data depends. Most databases read their password only at their first start, so the
    /// clients then fail with "password authentication failed".
    Credential "credential" [Breaks, Interrupts, MayFail] Files("helm");
    harmful Set("Secret login", "password: first", "password: second");
    harmless Set("Secret login", "password: first", "password: first, token: new");
    fn refuses_client(name, client) "would refuse {client}", "it gets another {name}, but reads that only at its first start",
        "change it in the database first";
    fn refuses_probe(name) "would refuse its own probe", "it gets another {name}, but reads that only at its first start",
        "change it in the database first";
    fn keeps_password(name) "keeps its old {name}", "the value or its source changes, but it reads that only at its first start",
        "change it in the database first";
    fn may_keep_password(name) "may keep its old {name} in its data", "the value or its source changes", "change it in the program too";
    fn other_key(name) "may no longer read what it has encrypted or signed", "the value or the source of {name} changes",
        "keep the old key, or rotate it as the program's manual says";
    fn key_lost(name) "may no longer read what it has encrypted or signed", "it no longer gets {name}", "keep it for as long as such data exists";

    /// A pod needs a ConfigMap, a Secret, a key, a PVC or a ServiceAccount that is missing. It stays `Pending`, or fails with
    /// `CreateContainerConfigError`. What may exist outside of the files only warns.
    MissingConfig "missing-config" [Breaks, MayFail] Files("helm");
    harmful Set("Secret login", "password: first", "db-password: first");
    harmless Set("ConfigMap settings", "COLOR: red", "COLOUR: red");
    fn lacks_key(key, config, keys) "reads the key {key} of {config}, which has only {keys}", "", "make the reference and the key agree";
    fn needs_dropped(needed) "needs {needed}, which the files no longer have", "", "put it back, or remove the reference";
    fn needs_outside(needed) "now needs {needed}, which was not found", "", "make sure that the namespace has that before the release";
    fn needs_near(needed, known) "now needs {needed}, which was not found", "", "write {known}, if you mean that";
    fn variables_lost(names) "no longer gets the environment variable {names}, which it may still read", "",
        "keep the key until the program no longer needs it";

    /// The files no longer have a Secret that is still used, or whose values exist nowhere else.
    SecretDropped "secret-dropped" [EndangersData, Breaks, MayFail] Files("helm");
    harmful Remove("Secret login");
    harmless Set("Secret login", "name: login", "name: access"), Set("Deployment web", "name: login", "name: access"),
        Set("StatefulSet db", "name: login", "name: access");
    fn needs_secret(needed) "needs {needed}, which the files no longer have", "",
        "it stays in this stage, but a new one lacks it, so put it back" | "put it back, or remove the reference";
    fn secret_deleted(deleter, mark) "is deleted by {deleter}", "no new Secret has its values", "restore it, or first {mark}";
    fn secret_handed_over(deleter, mark) "is deleted by {deleter}", "an operator has to create it again with the same values",
        "restore it, or first {mark}";

    /// The ServiceAccount of a workload loses RBAC permissions.
    RightsLost "rights-lost" [MayFail] Files("helm");
    given Add(ROLE), Add(BINDING);
    harmful Set("Role web", "verbs: [get, list]", "verbs: [get]");
    harmless Set("Role web", "verbs: [get, list]", "verbs: ['*']");
    fn permissions_lost(account, lost) "loses RBAC permissions", "its ServiceAccount {account} may no longer {lost}",
        "keep the role and its binding if the program still uses that";

    /// A ConfigMap or a Secret changes, and a pod that reads it does not restart.
    ConfigUnread "config-unread" [NoEffectYet] Files("helm");
    harmful Set("ConfigMap settings", "COLOR: red", "COLOR: blue");
    harmless Set("ConfigMap settings", "COLOR: red", "COLOR: blue"), Set("Deployment web", "image: web:1.4", "image: web:1.5");
    fn unread(workloads) "changes, and no pod of {workloads} restarts", "",
        "unless the program reloads it, put a checksum of it into the annotations of the pods";
}
