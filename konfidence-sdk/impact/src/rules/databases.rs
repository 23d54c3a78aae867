//! The rules about databases and other stateful workloads.

use konfidence_sdk_base::images::{Risk, Version};
use serde_json::json;

use super::volumes::OWN_CLAIMS;
use super::{Fact, Rule};

declare! {
    /// A new stateful workload takes the place of another, and starts empty or on the other's PVC.
    StoreReplaced "store-replaced" [EndangersData, CannotBeUndone, Interrupts] Files("helm");
    harmful Set("StatefulSet db", "{name: db}", "{name: postgres}");
    harmless Set("Deployment web", "{name: web}", "{name: front}");
    fn shares_claim(old, claim) "replaces {old}, and shares its PVC {claim}", "",
        "restore the name, or accept it, and the old pods are stopped before the new ones start"
        | "restore the name, or first scale the old one to zero";
    fn takes_claim(old, claim) "replaces {old}, and shares its PVC {claim}", "", "the old pods are stopped before the new ones start"
        | "restore the name, or first scale the old one to zero";
    fn starts_empty(old) "replaces {old}, and starts empty", "", "restore the name to keep what it holds";
    fn starts_without_data(old) "replaces {old}, and starts without its data", "",
        "keep the old one, or run both for one release and copy the data";
    fn imports_data(old) "replaces {old}, and has only the data that it imports", "",
        "make sure that its source is still there, and that nothing writes to the old one meanwhile";
    fn has_old_claims(old) "replaces {old}, and has its own PVCs again", "", "what was written since then stays where it is";

    /// The files no longer have a stateful workload, and nothing takes its place.
    StoreDropped "store-dropped" [Interrupts, EndangersData, NoEffectYet] Files("helm");
    harmful Remove("StatefulSet db");
    harmless Remove("Deployment web");
    fn store_stops(claims) "is no longer in the files, and its pods stop", "its data stays in {claims}", "delete that once you no longer need it";
    fn store_runs_on() "is no longer in the files, and keeps running with its data", "", "delete it once you no longer need that";
    fn store_deleted(deleter, mark) "is deleted by {deleter}", "its operator may delete its data", "restore it, or first {mark}";

    /// A database gets a version that may not read its files, and ends in `CrashLoopBackOff`. That is a downgrade, a skipped version, or a
    /// major upgrade of PostgreSQL without `pg_upgrade`.
    StoreVersion "store-version" [Breaks, EndangersData, CannotBeUndone, MayFail] Files("helm");
    harmful Set("StatefulSet db", "image: postgres:16.4", "image: postgres:17.2");
    harmless Set("StatefulSet db", "image: postgres:16.4", "image: postgres:16.10");
    fn reverts(program, from, to) "takes {program} from {from} back to {to}", "that is safe only because {from} is unlikely to have started",
        "make sure that {from} has never run on these files";
    fn members_disagree(from, to) "goes from {from} to {to}", "its pods copy their data from each other, which these versions may not",
        "stop all pods before you start the new ones";

    /// Another program, or another maker's image, starts on the files of a database.
    StoreProgram "store-program" [EndangersData, CannotBeUndone, MayFail] Files("helm");
    given Set("StatefulSet db", "image: postgres:16.4", "image: redis:7.4");
    harmful Set("StatefulSet db", "image: redis:7.4", "image: valkey/valkey:8");
    harmless Set("StatefulSet db", "image: redis:7.4", "image: mirror.example.com/redis:7.4");
    fn other_program(from, to) "starts {to} on the files of {from}, which it does not read", "",
        "keep the image, or dump the data and restore it into a new PVC";
    fn leaves_bitnami(from, to) "goes from {from} to {to}", "that needs a postgresql.conf among its data, where Bitnami's image keeps none",
        "keep the image, or dump the data and restore it into a new PVC";
    fn other_maker(from, to, maker) "goes from {from} to {to}", "the image of {maker} has its own user, folders and environment variables",
        "keep the image, or dump the data and restore it into a new PVC";
    fn other_collation(from, to) "goes from {from} to {to}", "its C library sorts text in another order than its indexes",
        "keep the variant, or run REINDEX afterwards";
    fn lacks_extension(from, to) "goes from {from} to {to}", "that may lack an extension that its tables use",
        "keep the image, or drop that extension first";
    fn unknown_program(from, to) "goes from {from} to {to}", "it is not known whether that reads the same files",
        "try it on a copy of the data, and make a backup";

    /// A stateful workload looks for its data in another place, and starts empty. PostgreSQL 18 has moved its default folder.
    StorePath "store-path" [EndangersData, MayFail] Files("helm");
    harmful Set("StatefulSet db", "mountPath: /var/lib/postgresql/data", "mountPath: /data");
    harmless Set("StatefulSet db", "mountPath: /var/lib/postgresql/data", "mountPath: /data"),
        Set("StatefulSet db", "env: [", "env: [{name: PGDATA, value: /data}, ");
    fn remounted(volume, from, to) "may not find its data", "it mounts {volume} at {to} in place of {from}",
        "restore the mount and the setting, or move the files first";
    fn read_only(volume) "cannot write its data", "it mounts {volume} read-only", "remove `readOnly`";
    fn other_folder(setting) "looks for its data in another folder, by {setting}", "", "restore the setting, or move the files first";
    fn default_folder(path, setting) "looks for its data in its default folder {path}, now that {setting} is gone", "",
        "restore the setting, or move the files first";
    fn folder_of_image(path) "looks for its data in {path}", "that is the folder of its new image, and not where its files are",
        "name the present folder in its `env`, or move the files first";
    fn other_host_path(path) "no longer mounts the hostPath {path}, and starts without what is there", "",
        "name that folder again, or move the files first";

    /// A stateful workload runs as another user than the owner of its files, and fails with "permission denied".
    StoreOwner "store-owner" [Breaks, MayFail] Files("helm");
    harmful Set("StatefulSet db", "securityContext: {}", "securityContext: {runAsUser: 1001}");
    harmless Set("StatefulSet db", "securityContext: {}", "securityContext: {runAsUser: 999}");
    fn other_user(user) "runs as the user {user}, and its files may belong to another", "",
        "keep the user, or add an init container that changes the owner of the files";
    fn no_longer_chowned() "loses the init container that sets the owner or the mode of its files", "",
        "keep it, unless the program starts on those files as the volume presents them";

    /// A database gets another image. Once that has written to the files, the earlier image may not read them. A release within
    /// one major version that can go back is named only if Konfidence applies it, because its rollback keeps that image.
    StoreImage "store-image" [CannotBeUndone] Files("helm");
    harmful Set("StatefulSet db", "image: postgres:16.4", "image: pgvector/pgvector:0.8.0-pg16");
    harmless Set("StatefulSet db", "image: postgres:16.4", "image: postgres:16.10");
    fn other_image(from, to) "goes from {from} to {to}", "", "make a backup first, since an abort or a rollback keeps an image that has started"
        | "make a backup first, since it may be unable to go back";
    fn other_build(image) "gets another build of {image}", "", "make a backup first";
    fn other_size_or_image() "changes a size or an image", "", "make a backup first, since an abort or a rollback keeps that"
        | "make a backup first, since it may be unable to go back";

    /// A rollback by Konfidence leaves a database at its later image or size.
    StoreStays "store-stays" [CannotBeUndone] Rollback;
    harmful Set("StatefulSet db", "image: postgres:16.4", "image: postgres:15.8");
    harmless Set("Deployment web", "image: web:1.4", "image: web:1.3");
    fn stays_at(from, to) "stays at {from}, because {to} may not read its data", "",
        "to take it back too, push that image as a new version and accept the finding";
    fn stays_as_it_runs() "stays as it runs, because it has another size or version", "", "its operator's manual says how to go back";

    /// A database without a PVC restarts, and loses what it holds. That stops only the first release by Konfidence.
    StoreEmptied "store-emptied" [Interrupts, EndangersData] Files("helm");
    given Set("StatefulSet db", "persistentVolumeClaim: {claimName: data}", "emptyDir: {}");
    harmful Set("StatefulSet db", "image: postgres:16.4", "image: postgres:16.10");
    harmless Set("Deployment web", "image: web:1.4", "image: web:1.5");
    fn emptied() "restarts, and loses what it holds", "", "give it a PVC to keep that";

    /// The members of a replicated database change, or restart too fast, so that it may lose its quorum. Without `replicas`, one pod is left.
    Quorum "quorum" [Breaks, MayFail] Files("helm");
    given Set("StatefulSet db", "image: postgres:16.4", "image: etcd:3.5"), Set("StatefulSet db", "replicas: 1", OWN_CLAIMS);
    harmful Set("StatefulSet db", "replicas: 3", "");
    harmless Set("StatefulSet db", "replicas: 3", "replicas: 5");
    fn no_majority(from, to) "goes from {from} to {to} members, which leaves no majority", "",
        "remove one member at a time, first in the database and then here";
    fn members_leave(from, to) "goes from {from} to {to} members", "those that go stay members, with their votes and their data",
        "remove one member at a time, first in the database and then here";
    fn members_join(from, to) "goes from {from} to {to} members while those that run get other settings", "",
        "add one member at a time in the database, and restart the others in a later release";
    fn other_members(setting) "changes {setting}", "that has to agree with the members that its data records",
        "restore it, or change the members in the database first";
    fn rolls_blindly(count) "restarts its {count} members without a readiness probe, so a majority may be down", "",
        "add a probe that passes once a member has joined, or set `minReadySeconds`";

    /// A stateful workload restarts. Most releases have such a finding, so it shares a line with others.
    StoreRestart "store-restart" [Interrupts] Files("helm");
    harmful Set("StatefulSet db", "labels: {app: db}", "labels: {app: db, team: shop}");
    harmless Set("StatefulSet db", "{name: db}", "{name: db, labels: {team: shop}}");
    fn restarts() "restarts", "", "release it when its clients can wait";

    /// Without pruning, a stateful workload that the files no longer have keeps running, perhaps beside its successor.
    StoreLeftRunning "store-left-running" [EndangersData, MayFail, NoEffectYet] Files("kubectl");
    harmful Set("StatefulSet db", "{name: db}", "{name: postgres}");
    harmless Set("Deployment web", "{name: web}", "{name: front}");
    fn both_write(new, claim) "keeps running beside {new}, and both write to the PVC {claim}", "", "scale it to zero first";
    fn beside_successor(new) "keeps running beside its successor {new}", "", "scale it to zero first";
    fn left_running() "is no longer in the files, and keeps running", "", "scale it to zero, or delete it";
    fn lookalike(new) "runs the same program as the new {new}, which starts without its data", "",
        "if the new one is its successor, restore the names or copy the data";
}

/// Words a finding of `store-version`. The words are in `base`, because a review in git shows them too.
pub fn risky_version(risk: &Risk, program: &str, from: &Version, to: &Version) -> Fact {
    // These values are in the hashes of stored acceptances.
    let values = match risk {
        Risk::NeedsPgUpgrade => vec![json!(from), json!(to)],
        Risk::Skips(next) => vec![json!(program), json!(from), json!(to), json!(next)],
        _ => vec![json!(program), json!(from), json!(to)],
    };
    let values: Vec<_> = values.iter().map(ToString::to_string).collect();
    let [headline, detail, help] = risk.describe(program, from, to);
    Fact::new(
        Rule::StoreVersion,
        &values,
        &[format_args!("{headline}"), format_args!("{detail}"), format_args!("{help}")],
    )
}
