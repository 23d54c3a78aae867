//! The rules about what Helm, kubectl, Argo CD and Flux do beyond applying the files.

const HOOK: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: seed, annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: hook-succeeded}}";
const RELEASE: &str =
    "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: wiki}\nspec: {interval: 5m}";

declare! {
    /// A hook does not exist at the time at which it is needed, or needs what does not exist yet.
    HookOrder "hook-order" [Breaks, MayFail] Files("helm");
    harmful Set("ConfigMap settings", "{name: settings}", "{name: settings, annotations: {helm.sh/hook: pre-upgrade}}");
    harmless Add(HOOK);
    fn becomes_hook() "leaves the release by becoming a hook, so the upgrade removes it", "", "give the hook another name";
    fn hook_never_created(hook) "needs {hook}, a hook that no upgrade creates", "", "add the phase pre-upgrade to that hook";
    fn hook_is_temporary(hook) "needs {hook}, which Helm deletes after its hooks", "that is a hook with `hook-succeeded`",
        "make it an ordinary object";
    fn account_is_hook(account) "runs as {account}, a hook that each upgrade creates anew", "that voids the tokens of its pods",
        "make the ServiceAccount an ordinary object";
    fn hook_too_early(needed) "runs before the upgrade, and needs {needed}", "only the upgrade creates that, or the key that it reads",
        "add that one release earlier, or make it a hook with a lower weight";
    fn hook_skipped() "is a hook that --no-hooks skips", "", "remove that option, unless the new version works without it";

    /// A PVC or another object that holds data is a hook. Helm and Argo CD delete a hook before they create it again, or after it has succeeded.
    HookRecreated "hook-recreated" [EndangersData] Files("helm");
    given Set("PersistentVolumeClaim data", "annotations: {}", "annotations: {helm.sh/hook: pre-install}");
    harmful Set("PersistentVolumeClaim data", "helm.sh/hook: pre-install", "helm.sh/hook: 'pre-install,pre-upgrade'");
    harmless Set("Deployment web", "image: web:1.4", "image: web:1.5");
    fn hook_deleted(applier) "is a hook, so {applier} deletes it", "all that it holds goes with it, in spite of `resource-policy: keep`",
        "make it an ordinary object, or for Helm a hook of `pre-install` alone";

    /// The object of an earlier hook still exists, such as the Job of a failed migration. Without `before-hook-creation`, Helm fails with
    /// "already exists". With server-side apply it keeps the old Job, which does not run again.
    HookLeftOver "hook-left-over" [Refused, MayFail] Command("helm upgrade --server-side=false");
    harmful Run("kubectl create configmap seed"), Add(HOOK);
    harmless Add(HOOK);
    fn hook_exists() "is a hook that already exists", "", "delete it, or add `before-hook-creation` to its `hook-delete-policy`";
    fn hook_not_run() "is a hook that does not run again", "the earlier one still exists",
        "delete it, or add `before-hook-creation` to its `hook-delete-policy`";

    /// An object is deleted and created again. `kubectl apply --force`, Flux's `force` and Argo CD's `Force=true` do that when the server
    /// refuses a change. With `Replace=true,Force=true`, Argo CD does it in every sync.
    ForceRecreates "force-recreates" [EndangersData, Refused, CannotBeUndone, Interrupts, MayFail] Files("flux");
    given Set("PersistentVolumeClaim data", "annotations: {}", "annotations: {kustomize.toolkit.fluxcd.io/force: enabled}");
    harmful Set("PersistentVolumeClaim data", "storageClassName: standard", "storageClassName: fast");
    harmless Set("PersistentVolumeClaim data", "storage: 2Gi", "storage: 3Gi");
    fn recreated(switch) "is deleted by {switch} and created again", "", "restore the field, or remove {switch}";
    fn recreated_empty(switch) "is deleted by {switch} and created again, without its data", "", "restore the field, or remove {switch}";
    fn recreated_with_pods(switch) "is deleted by {switch} and created again, with all its pods at once", "",
        "restore the field, or remove {switch}";
    fn recreated_job(switch) "is deleted by {switch} and created again, so it runs again", "", "make sure that it may run twice";
    fn deleted_in_vain(switch) "is deleted by {switch}, and the new object is then refused", "kubectl creates the old one again, without its pods or its data",
        "correct it; --show-errors prints the server's reason";

    /// With `--atomic` or `--rollback-on-failure`, Helm uninstalls a first installation that fails, and deletes its PVCs.
    FailedInstallation "failed-installation" [EndangersData, MayFail] Command("helm install --take-ownership --atomic");
    harmful Set("Deployment web", "image: web:1.4", "image: web:1.5");
    harmless Set("PersistentVolumeClaim data", "annotations: {}", "annotations: {helm.sh/resource-policy: keep}");
    fn deleted_on_failure() "is deleted by Helm if this first installation fails", "",
        "give it the annotation helm.sh/resource-policy=keep in the chart, or install without --atomic and --rollback-on-failure";

    /// A client-side patch loses an entry of a list. It tells ports apart by their number alone, and environment variables by their name. So
    /// it confuses 443/TCP with 443/UDP, and deletes both of two variables when the files drop one.
    LostInMerge "lost-in-merge" [Breaks, MayFail] Command("kubectl apply");
    harmful Set("Service web", "targetPort: http}", "targetPort: http}, {name: quic, port: 80, protocol: UDP}");
    harmless Set("Service web", "targetPort: http}", "targetPort: http}, {name: quic, port: 81, protocol: UDP}");
    fn entry_lost(entry, key) "would not have {entry} as the files do", "the patch confuses entries that have the same `{key}`",
        "remove a duplicate that you do not need, and apply this object once with `kubectl replace`";
    fn entry_may_be_lost(entry, key) "may lose {entry}", "a client-side patch confuses entries that have the same `{key}`",
        "remove a duplicate that you do not need, and apply this object once with `kubectl replace`";

    /// The files have one object twice. Flux refuses that, and so does Helm when it has to create the object without server-side apply.
    /// Otherwise the later one overwrites the earlier.
    DuplicateObject "duplicate-object" [Refused, MayFail] Files("flux");
    harmful Add("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}");
    harmless Add("apiVersion: v1\nkind: Secret\nmetadata: {name: settings}");
    fn twice_refused(applier) "occurs twice, which {applier} refuses", "", "remove or rename one of the two";
    fn twice() "occurs twice", "only the later one was judged", "remove or rename one of the two";

    /// Helm's record of the release does not fit into a Secret, which holds 1 MiB. The record has the rendered objects and every file of the chart.
    ReleaseSize "release-size" [Refused, MayFail] Command("helm upgrade");
    harmful Run("head -c 900000 /dev/urandom >chart/video.mp4");
    harmless Run("head -c 900000 /dev/urandom >chart/video.mp4"), Run("echo video.mp4 >chart/.helmignore");
    fn release_too_large(size) "needs about {size} KiB for its record, and Helm can store 1024", "",
        "list large files in .helmignore, or split the chart";

    /// A small edit makes Flux or Argo CD uninstall an application, with its PVCs. A HelmRelease gets another release name, namespace or
    /// chart, or an ApplicationSet no longer generates an Application.
    Uninstall "uninstall" [EndangersData, MayFail] Files("flux");
    given Add(RELEASE);
    harmful Set("HelmRelease wiki", "{interval: 5m}", "{interval: 5m, releaseName: docs}");
    harmless Set("HelmRelease wiki", "{interval: 5m}", "{interval: 5m, releaseName: wiki}");
    fn reinstalled(field, from, to) "is uninstalled and installed anew", "its {field} changes from {from} to {to}, so Flux deletes all its objects",
        "restore it, or first give what holds data the annotation helm.sh/resource-policy=keep";
    fn applications_dropped(names) "no longer generates the Application {names}", "Argo CD deletes that with all that it has deployed",
        "restore the element, or first set `preserveResourcesOnDeletion`";
}
