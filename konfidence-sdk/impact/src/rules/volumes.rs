//! The rules about PVCs, and other objects whose deletion costs data.

const JOBS: &str = "apiVersion: v1\nkind: Namespace\nmetadata: {name: jobs}";
pub(super) const OWN_CLAIMS: &str = "replicas: 3\n  volumeClaimTemplates: [{metadata: {name: data}}]";

declare! {
    /// A PVC would shrink, which no volume can.
    ClaimShrinks "claim-shrinks" [Refused, EndangersData] Files("helm");
    harmful Set("PersistentVolumeClaim data", "storage: 2Gi", "storage: 1Gi");
    harmless Set("PersistentVolumeClaim data", "storage: 2Gi", "storage: 2048Mi");
    fn shrinks(from, to) "would shrink from {from} to {to}", "", "write at least {from}";

    /// A PVC grows. It cannot shrink again, so the earlier files no longer apply.
    ClaimGrows "claim-grows" [CannotBeUndone] Files("helm");
    harmful Set("PersistentVolumeClaim data", "storage: 2Gi", "storage: 1Pi");
    harmless Set("PersistentVolumeClaim data", "storage: 2Gi", "storage: 2048Mi");
    fn grows(from, to) "grows from {from} to {to}", "", "an abort or a rollback keeps the new size"
        | "a PVC cannot shrink, so write that size into any earlier files before you go back to them";

    /// A workload no longer mounts a PVC, and starts without its data.
    ClaimUnmounted "claim-unmounted" [EndangersData, MayFail] Files("helm");
    harmful Set("StatefulSet db", "persistentVolumeClaim: {claimName: data}", "emptyDir: {}");
    harmless Set("StatefulSet db", "{name: data,", "{name: storage,");
    fn unmounted(volume) "starts without its data", "it no longer mounts {volume}", "name {volume} again, or move the data first";
    fn other_volume(volume, added) "starts without its data", "it mounts {added} in place of {volume}",
        "name {volume} again, or move the data first";

    /// The files no longer have a PVC. Helm and any pruning delete it, while Konfidence keeps it.
    ClaimDropped "claim-dropped" [EndangersData, NoEffectYet] Files("argocd");
    harmful Remove("PersistentVolumeClaim data");
    harmless Remove("StatefulSet db");
    fn claim_deleted(deleter, mark) "is deleted by {deleter}", "its data goes with it, unless its PersistentVolume is retained",
        "restore it, or first {mark}";
    fn deleted_with_claims(deleter, mark) "is deleted by {deleter}", "its PVCs go with it, because of `whenDeleted: Delete`",
        "restore it, or first {mark}";
    fn claim_stays() "is no longer in the release, and stays with its data", "", "delete it yourself once you no longer need that";
    fn claim_stays_mounted(user) "is no longer in the release, and stays with its data", "",
        "{user} still mounts it, so put it back, or a new stage lacks it";

    /// A StatefulSet with `whenScaled: Delete` gets fewer pods. Kubernetes deletes their PVCs, unless Konfidence deploys it.
    ClaimScaledAway "claim-scaled-away" [EndangersData, NoEffectYet] Files("helm");
    given Set("StatefulSet db", "replicas: 1", OWN_CLAIMS);
    harmful Set("StatefulSet db", "replicas: 3", "replicas: 2\n  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}");
    harmless Set("StatefulSet db", "replicas: 3", "replicas: 2");
    fn scaled_away(from, to) "goes from {from} to {to} pods", "Kubernetes deletes the PVCs of the others",
        "set `whenScaled` to Retain in a deployment before this one";
    fn scaled_and_kept(from, to) "goes from {from} to {to} pods", "their PVCs stay in spite of `whenScaled: Delete`",
        "delete those PVCs yourself once you no longer need them";

    /// Two pods need a PVC that only one node or one pod can mount. The second stays in `ContainerCreating` with a "Multi-Attach error".
    ClaimOneNode "claim-one-node" [MayFail, Breaks] Files("helm");
    given Set("StatefulSet db", "image: postgres:16.4", "image: wiki:3");
    harmful Set("StatefulSet db", "replicas: 1", "replicas: 2");
    harmless Set("StatefulSet db", "image: wiki:3", "image: wiki:4");
    fn pods_need_claim(count, claim, mode) "gets {count} pods, which cannot all mount its PVC", "the PVC {claim} is {mode}",
        "keep one pod, or use a PVC that is ReadWriteMany";
    fn surge_needs_claim(claim, mode) "starts its new pod while the old one holds its PVC",
        "the PVC {claim} is {mode}, so the new pod can wait for ever", "give it the strategy Recreate";
    fn claim_held(claim, holder) "mounts the PVC {claim}, which {holder} holds on one node", "",
        "give it an affinity to those pods, or use a PVC that is ReadWriteMany";

    /// Two pods of a database would write to one PVC, which corrupts its files.
    ClaimShared "claim-shared" [EndangersData] Files("helm");
    harmful Set("StatefulSet db", "replicas: 1", "replicas: 2");
    harmless Set("Deployment web", "replicas: 3", "replicas: 4");
    fn pods_share(count, claim) "gets {count} pods, which would all run on the PVC {claim}", "", "keep one, or give each a PVC of its own";
    fn surge_shares(claim) "restarts, and its old and its new pod would both run on the PVC {claim}", "", "give it the strategy Recreate";

    /// The files no longer have a Namespace, a CRD, a PersistentVolume, or an object by which Argo CD or Flux installs others. Its deletion
    /// takes all that belongs to it.
    ObjectDropped "object-dropped" [EndangersData, NoEffectYet] Files("flux");
    given Add(JOBS);
    harmful Remove("Namespace jobs");
    harmless Set("Namespace jobs", "{name: jobs}", "{name: jobs, labels: {team: shop}}");
    fn namespace_deleted(deleter, mark) "is deleted by {deleter}, with all that is in it", "", "restore it, or first {mark}";
    fn definition_deleted(deleter, mark) "is deleted by {deleter}, with every object of its kind", "", "restore it, or first {mark}";
    fn volume_deleted(deleter, mark) "is deleted by {deleter}, so that no PVC can reach its data", "", "restore it, or first {mark}";
    fn installer_deleted(deleter, mark) "is deleted by {deleter}", "its controller deletes all that it has deployed", "restore it, or first {mark}";
    fn object_stays() "is no longer in the release, and stays with all that belongs to it", "", "delete it yourself once you no longer need that";
}
