//! The rules about objects and edits that are somebody else's.

declare! {
    /// An object of the release already exists, and another application or tool manages it.
    ForeignObject "foreign-object" [MayFail, Refused, EndangersData] Command("kubectl apply");
    harmful Run("kubectl annotate configmap settings meta.helm.sh/release-name=other"), Set("ConfigMap settings", "COLOR: red", "COLOR: blue");
    harmless Set("ConfigMap settings", "COLOR: red", "COLOR: blue");
    fn foreign(owner) "exists, and belongs to {owner}", "", "give yours another name, or remove that mark if the object is yours now"
        | "remove it there first without deleting it, or that owner will change it back or delete it";
    fn unowned() "exists, and is no part of this application", "the release overwrites it, and an abort may delete it",
        "give yours another name, or accept it if the object is yours";
    fn taken_over(owner, objects) "is shared, and this release takes over objects {owner}", "{objects}",
        "accept that if all of them are this application's, and otherwise give yours other names";
    fn on_foreign_claim(claim, theirs) "would run on the PVC {claim} of a neighbour's {theirs}", "",
        "give it a PVC of its own, or have its owner stop the other";
    fn release_has_foreign(object, owner) "exists, and has {object}, which belongs to {owner}", "", "write another name into chart.release";
    fn release_has_more(object) "also has {object}, which Konfidence has not installed, and which Helm would delete", "",
        "have its owner install it under another name";

    /// The first release by Konfidence would lose a part of the installation that runs, such as a value of `--set` or a manual edit.
    AdoptionLoss "adoption-loss" [EndangersData] Deployer;
    harmful Run("kubectl set env deployment/web DEBUG=true");
    harmless Run("kubectl rollout restart deployment/web");
    fn lost_in_adoption(loss) "{loss}", "", "put into the files what should stay";

    /// In a shared namespace, a selector newly fits the pods of another application.
    SharedSelector "shared-selector" [Breaks, Refused] Deployer;
    given Run("kubectl create deployment blog --image blog:1");
    harmful Set("Service db", "selector: {app: db}", "selector: {app: blog}");
    harmless Set("Service web", "selector: {tier: front}", "selector: {app: web}");
    fn selects_neighbour(workload) "also selects the pods of {workload}, which is a neighbour's", "",
        "add a label of this application alone to its selector";
    fn selected_by_neighbour(service) "has the labels that a neighbour's {service} selects", "", "give its pods other labels";
    fn copy_selected_by_neighbour(service) "has the labels that a neighbour's {service} selects",
        "that would send users to a vector that is not verified",
        "give its pods other labels, put that Service into your files, or remove it from `sideBySide`";

    /// A release by Konfidence undoes what a person has changed in the cluster.
    ChangedByHand "changed-by-hand" [Undoes] Deployer;
    harmful Run("kubectl scale deployment/web --replicas 0");
    harmless Run("kubectl delete pod --selector app=web");
    fn changed_by_hand(changes) "was changed by hand ({changes}), and the release restores each field that the files set", "",
        "put what should stay into the files";
}
