//! What CI does with `konfidence.yaml`: the check without a cluster, and the set-up with only the project's role `admin`.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use futures::executor::block_on;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::git::{Credentials, Git, MemoryGit};
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::project::{Place, Project, Request, SetupCheck, SetupHost, SetupRequest, TestProject};
use konfidence_sdk::store::{Fault, FaultyStore, Key, Namespace, ObjectStore, Patch, Query, Verb};
use konfidence_sdk::types::policy::Author;
use konfidence_sdk::types::{Stage, VectorTemplate};
use konfidence_sdk_git::SimulatedClusters;
use konfidence_sdk_git::project::internal::{APPLIED_FILE, AppliedFile, Apps, Changes, SetupRecord};
use konfidence_sdk_git::project::secret_for;
use konfidence_types::git::GIT_ACCESS;
use serde_json::Value;

const FILE: &str = "project: shop
git: {url: 'https://git.example/shop'}
stages: {dev: {}, prod: {approvals: 2}}
apps: [{fields: [{file: '{app}/{stage}.yaml', path: tag}], except: [vault]}]";
const NAMED: (&str, &str) = ("except: [vault]", "except: [vault], argocd: 'argocd/{app}-{stage}'");
const FILES: [(&str, &str); 6] = [
    ("cart/dev.yaml", "tag: v1"),
    ("cart/prod.yaml", "tag: v1"),
    ("web/dev.yaml", "tag: v1"),
    ("web/prod.yaml", "tag: v1"),
    ("vault/dev.yaml", "tag: v1"),
    ("vault/prod.yaml", "tag: v1"),
];
const DEV: Place<'_> = Place { landscape: "dev", name: "cart" };
const PROD: Place<'_> = Place { landscape: "prod", name: "cart" };

fn edited(file: &str, (old, new): (&str, &str)) -> String {
    assert!(file.contains(old), "{old}");
    file.replace(old, new)
}

fn repository(files: &[(&str, &str)]) -> MemoryGit {
    let git = MemoryGit::default();
    for (path, text) in files {
        git.commit("main", path, text);
    }
    git
}

fn check(file: &str, files: &[(&str, &str)], base: Option<&str>) -> Result<SetupCheck, String> {
    let (git, earlier) = (repository(files), repository(&FILES));
    let base = base.map(|base| (base, &earlier as &dyn Git));
    block_on(Project::check_setup(file, &git, base)).map_err(|error| error.to_string())
}

#[test]
fn v160_only_a_good_file_passes_the_check() {
    assert_eq!(check(FILE, &FILES, None).unwrap().table[1..], [["cart", "v1", "v1"], ["web", "v1", "v1"]]);
    for (edit, why) in [
        (("approvals: 2", "aprovals: 2"), "aprovals"),
        (("path: tag", "path: version"), "matches no version"),
        (("[vault]", "['*']"), "matches no"),
        (("shop'", "shop', provider: cvs"), "no API for \"cvs\""),
        (("except:", "argocd: 'argocd/{app}', except:"), "would both read their status"),
        (("apps:", "teams: {a: {apps: [cart]}, b: {apps: ['c*']}}\napps:"), "cart"),
    ] {
        let error = check(&edited(FILE, edit), &FILES, None).unwrap_err();
        assert!(error.contains(why), "{edit:?}: {error}");
    }
    let error = check(FILE, &[&FILES[..], &[("web/prod.yaml", "tag: [")]].concat(), None).unwrap_err();
    assert!(error.contains("the app web is left out"), "{error}");
    let idle = check(&format!("{FILE}\nteams: {{pay: {{apps: ['pay-*']}}}}"), &FILES, None).unwrap();
    assert!(idle.warnings.iter().any(|warning| warning.contains("pay-*")), "{idle:?}");
}

#[test]
fn v161_a_base_shows_each_change_and_loosening() {
    let team = "teams: {docs: {apps: [web], stages: {prod: {approval: false}}}}\napps:";
    for (edit, change, loosening) in [
        (("project:", "# a comment\nproject:"), "", ""),
        (("approvals: 2", "approvals: 3"), "from 2 required to 3", ""),
        (("approvals: 2", "approvals: 1"), "", "from 2 required to 1"),
        (("[vault]", "[vault, web]"), "Stages to remove: dev/web, prod/web", ""),
        (("[vault]", "[]"), "Stages to add: dev/vault, prod/vault", ""),
        (("apps:", team), "prod/web", "no longer wait for an approval"),
    ] {
        let found = check(&edited(FILE, edit), &FILES, Some(FILE)).unwrap();
        for (lines, part) in [(&found.changes, change), (&found.loosened, loosening)] {
            assert!(lines.concat().contains(part) && lines.is_empty() == part.is_empty(), "{edit:?}: {found:?}");
        }
    }
    let first = check(FILE, &FILES, Some("")).unwrap();
    assert!(first.warnings.concat().contains("everything counts as new"), "{first:?}");
    assert!(first.changes.concat().contains("Stages to add: dev/cart"), "{first:?}");
}

#[test]
fn v161_a_file_with_components_is_checked_too() {
    let file = "project: shop\nregistry: registry.example/shop\ngit: {url: 'https://git.example/shop'}
components: {cart: registry.example/shop/cart}
stages:
  dev: {argocd: argocd/dev, fields: [{component: cart, file: cart/dev.yaml, path: tag}]}
  prod: {approval: true, argocd: argocd/prod, fields: [{component: cart, file: cart/prod.yaml, path: tag}]}";
    let found = check(&edited(file, ("approval: true", "approval: false")), &FILES, Some(file)).unwrap();
    assert_eq!(found.changes, ["the stage prod changes"]);
    assert_eq!(found.loosened, ["promotions into the stage prod no longer wait for an approval"]);
    assert!(check(file, &FILES[..1], None).unwrap_err().contains("stage prod: "));
}

/// A CI job. It may not read Secrets, and notes what it applies.
struct Job {
    shop: TestProject,
    applied: RefCell<Vec<Value>>,
}

impl SetupHost for Job {
    async fn apply(&self, object: &Value) -> Result<(), PushesError> {
        let allowed = ["VectorTemplate", "DeploymentTarget", "Stage", "VectorPromotionConfig"];
        assert!(allowed.iter().any(|kind| object["kind"] == *kind), "{object}");
        self.applied.borrow_mut().push(object.clone());
        self.shop.apply(object).await
    }

    async fn author(&self) -> Result<Author, PushesError> {
        Ok(Author::new("ci", Vec::new()))
    }

    async fn pause(&self, duration: Duration) {
        self.shop.pause(duration).await;
    }
}

impl Job {
    fn new(file: &str) -> Self {
        Self { shop: block_on(TestProject::new(file, &FILES)).unwrap(), applied: RefCell::default() }
    }

    /// Plans and applies `file` with a checkout of `files`, and without a way to the git host. Returns the summary.
    fn set_up(&self, file: &str, files: &[(&str, &str)], options: fn(&mut SetupRequest)) -> Result<String, String> {
        let store = FaultyStore::new(self.shop.project().store().clone(), 0);
        store.fail_next::<Secret>(Verb::GetLive, Fault::Forbidden);
        let project = Project::open(store, "shop").with_clock(self.shop.clock().clone());
        let clusters = Arc::new(SimulatedClusters::default());
        let mut request = SetupRequest::new(file, Arc::new(MemoryGit::default()), clusters);
        request.checkout = Some(Arc::new(repository(files)));
        options(&mut request);
        let plan = block_on(Box::pin(project.plan_setup(&request, self))).map_err(|error| error.to_string())?;
        assert!(plan.is_limited());
        block_on(Box::pin(project.set_up(&plan, self))).map_err(|error| error.to_string())?;
        Ok(plan.summary.join("\n"))
    }

    /// Returns the refusal of a set-up, and checks that nothing was written.
    fn refusal(&self, file: &str, files: &[(&str, &str)], options: fn(&mut SetupRequest)) -> String {
        let revision = || block_on(self.shop.project().store().list(&Query::<Stage>::all())).unwrap().resource_version;
        let before = revision();
        let refusal = self.set_up(file, files, options).unwrap_err();
        assert_eq!(revision(), before, "{refusal}");
        refusal
    }

    fn has(&self, place: Place<'_>) -> bool {
        block_on(self.shop.project().stage(place)).is_ok()
    }

    fn advance(&self) {
        block_on(self.shop.advance(Duration::from_mins(5))).unwrap();
    }
}

fn with_app(app: [&'static str; 2]) -> Vec<(&'static str, &'static str)> {
    [&FILES[..], &app.map(|path| (path, "tag: v1"))].concat()
}

/// V162, V163
#[test]
fn the_role_admin_applies_a_stricter_rule() {
    let job = Job::new(FILE);
    let file = edited(FILE, ("approvals: 2", "approvals: 3"));
    assert!(job.set_up(&file, &FILES, |_| ()).unwrap().contains("not checked: the git token"));
    let applied = job.applied.take();
    let records = [applied.first(), applied.last()].map(|object| {
        let text = object.unwrap()["metadata"]["annotations"][APPLIED_FILE.name()].as_str().unwrap();
        let AppliedFile { text, path, is_finished, .. } = serde_json::from_str(text).unwrap();
        (text, path.unwrap(), is_finished)
    });
    assert_eq!(records, [false, true].map(|is_finished| (file.clone(), "konfidence.yaml".to_owned(), is_finished)));

    block_on(job.shop.commit(DEV, "v2")).unwrap();
    job.advance();
    for (user, version) in [("anna", "v1"), ("ben", "v1"), ("carl", "v2")] {
        block_on(job.shop.project().approve_version(PROD, "v2", &Request::by(user))).unwrap();
        job.advance();
        assert_eq!(block_on(job.shop.version(PROD)).unwrap(), version);
    }
}

#[test]
fn v163_a_change_that_needs_more_changes_nothing() {
    let job = Job::new(FILE);
    let files = [&FILES[..], &[("cart/qa.yaml", "tag: v1"), ("cart/dev.yml", "tag: v1"), ("cart/prod.yml", "tag: v1")]];
    for (edit, why) in [
        (("dev: {}", "dev: {}, qa: {}"), "the stage qa needs the namespace shop-qa-stage"),
        (("[vault]", "[]"), "no grant to write vault/dev.yaml, write vault/prod.yaml"),
        (("{stage}.yaml", "{stage}.yml"), "no grant to write cart/dev.yml"),
        (("git.example/shop", "git.example/bank"), "no grant to write the branch main of https://git.example/bank"),
        (("except:", "flux: 'HelmRelease/bank/{app}-{stage}', except:"), "no grant to observe HelmRelease/bank/"),
        (("approvals: 2", "approvals: 2, cluster: eu"), "no Stage uses these clusters yet: eu"),
        (("approvals: 2", "approvals: 2, cluster: eu"), "can find the objects that apply prod/cart, prod/web"),
        (("shop'", "shop', provider: gitea"), "`git.provider` has changed"),
        (("stages:", "installation: other/konfidence\nstages:"), "`installation` has changed"),
    ] {
        let refusal = job.refusal(&edited(FILE, edit), &files.concat(), |_| ());
        assert!(refusal.contains(why) && refusal.contains("admin run `konfidence setup` "), "{edit:?}: {refusal}");
    }
    let options: [(fn(&mut SetupRequest), _); 6] = [
        (|it| it.credentials.password = "token".into(), "KONFIDENCE_GIT_TOKEN"),
        (|it| it.allows_refresh = true, "`konfidence setup --allow-refresh`"),
        (|it| it.hides_pods = true, "`konfidence setup --no-pods`"),
        (|it| it.auto_join = Some(true), "`konfidence setup --auto-join`"),
        (|it| it.search_namespaces = vec!["*".into()], "`konfidence setup --search-namespace '*'`"),
        (|it| it.checkout = None, "in a checkout of the repository"),
    ];
    for (option, why) in options {
        let refusal = job.refusal(FILE, &FILES, option);
        assert!(refusal.contains(why), "{refusal}");
    }
    let looser = job.refusal(&edited(FILE, ("approvals: 2", "approvals: 1")), &FILES, |_| ());
    assert!(looser.contains("pass --allow-loosening"), "{looser}");

    let (store, key) = (job.shop.project().store(), Key::<VectorTemplate>::new("shop", "git"));
    let stored = block_on(store.get(&key)).unwrap().unwrap();
    let forget = |it: &mut VectorTemplate| _ = it.metadata.annotations.as_mut().unwrap().remove(APPLIED_FILE.name());
    block_on(store.patch(&key, &Patch::edit(&*stored, forget))).unwrap();
    assert!(job.refusal(FILE, &FILES, |_| ()).contains("no record of an applied file"));
}

#[test]
fn v163_an_app_is_removed_unless_it_has_a_pull_request() {
    let file = edited(FILE, ("approvals: 2", "approval: false, pullRequest: true"));
    let job = Job::new(&file);
    block_on(job.shop.commit(DEV, "v2")).unwrap();
    job.advance();
    let refusal = job.refusal(&edited(&file, ("[vault]", "[vault, cart]")), &FILES, |it| it.prunes = true);
    assert!(
        refusal.contains("pulls/1 has to be closed") && refusal.contains("`konfidence setup --prune`"),
        "{refusal}"
    );
    job.set_up(&edited(&file, ("[vault]", "[vault, web]")), &FILES, |it| it.prunes = true).unwrap();
    assert!(job.has(PROD) && !job.has(Place { name: "web", ..PROD }));
}

#[test]
fn v164_a_new_app_is_added_only_if_its_objects_are_named() {
    let (files, pay) = (with_app(["pay/dev.yaml", "pay/prod.yaml"]), Place { name: "pay", ..PROD });
    let job = Job::new(FILE);
    let summary = job.set_up(FILE, &files, |_| ()).unwrap();
    assert!(summary.contains("not added") && summary.contains("dev/pay, prod/pay") && !job.has(pay), "{summary}");
    let renamed = job.refusal(FILE, &files[2..], |it| it.prunes = true);
    assert!(renamed.contains("can find the objects that apply dev/pay, prod/pay"), "{renamed}");

    let file = edited(FILE, NAMED);
    let job = Job::new(&file);
    for (path, text) in &files[FILES.len()..] {
        job.shop.git().commit("main", path, text);
    }
    job.set_up(&file, &files, |_| ()).unwrap();
    assert!(job.has(pay));
}

#[test]
fn v165_a_grant_leaves_out_the_files_of_excepted_apps() {
    let files = with_app(["bank/vault/dev.yaml", "bank/vault/prod.yaml"]);
    let files = [&files[..], &[("bank/web/dev.yaml", "tag: v1"), ("bank/web/prod.yaml", "tag: v1")]].concat();
    let own_entry = "[vault]}, {name: safe, fields: [{file: 'vault/{stage}.yaml', path: tag}]}";
    let grouped = edited(&edited(FILE, ("{app}/", "{group}/{app}/")), ("[vault]", "[bank-vault]"));
    for (file, path, is_granted) in [
        (FILE.to_owned(), "vault/prod.yaml", false),
        (FILE.to_owned(), "later/prod.yaml", true),
        (edited(FILE, ("[vault]", "['v*']")), "valet/dev.yaml", false),
        (edited(FILE, ("[vault]}", own_entry)), "vault/prod.yaml", true),
        (grouped.clone(), "bank/vault/prod.yaml", false),
        (grouped, "shop/vault/prod.yaml", true),
    ] {
        let apps = Apps::parse(&file).unwrap().unwrap();
        let trees = block_on(apps.read(&repository(&files), &Credentials::default())).unwrap();
        let expansion = apps.expand(&trees).unwrap();
        let record = SetupRecord::default();
        let changes = Changes::default();
        let namespace = expansion.common_objects(&changes, true, &record).remove(0);
        let namespace: Namespace = serde_json::from_value(namespace).unwrap();
        let mut target = expansion.stages[0].target.clone();
        target.fields[0].file = path.into();
        let allowed = GIT_ACCESS.read(&namespace.metadata).unwrap().unwrap();
        assert_eq!(secret_for(&target, &allowed, "shop").is_ok(), is_granted, "{path} for {file}");
    }
}
