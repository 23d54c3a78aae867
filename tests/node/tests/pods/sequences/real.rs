//! A stage of a sequence on the node. Commands change it, and watches show it to the judge.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use std::{env, process, thread};

use edit_sequences::{App, ByHand, Form, Judge, Outage, Progress, Seen, Stage, StageStatus};
use serde_json::Value;

use crate::edits::watch::{Proxy, Watch};
use crate::shell::attempt;

const WATCHED: [(&str, &str); 7] = [
    ("api/v1", "pods"),
    ("api/v1", "services"),
    ("api/v1", "secrets"),
    ("api/v1", "limitranges"),
    ("api/v1", "persistentvolumeclaims"),
    ("apis/apps/v1", "deployments"),
    ("apis/apps/v1", "statefulsets"),
];

/// Seconds after which a release or a return counts as hanging.
const PATIENCE: u32 = 1200;

/// Seconds after which a user of the plain tools gives up on the pods.
const PLAIN_PATIENCE: u32 = 45;

/// Whether the controllers have crashed lately. All stages share them, so more crashes would leave them no time to work.
static HAVE_CRASHED: AtomicBool = AtomicBool::new(false);

/// What releases into a stage. `tests/node/sequences/stage.sh` has the commands of both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tools {
    Konfidence,
    Plain,
}

#[derive(Default)]
struct Watched {
    objects: BTreeMap<String, Value>,
    stage: Value,
    judge: Judge,
    /// The number of changes after which the controllers crash.
    fuse: Option<usize>,
}

pub(super) struct Real {
    tools: Tools,
    project: String,
    namespace: String,
    /// The namespace of the Stage.
    landscape: String,
    folder: PathBuf,
    watched: Arc<Mutex<Watched>>,
    _watches: Vec<Watch>,
    pushed: App,
    /// Whether the command has accepted the last push.
    is_taken: bool,
    /// Whether the front end is paused by hand.
    is_paused: bool,
    /// The build of the worker that its tag names.
    built: Option<u32>,
    /// With the plain tools, the versions that have served, each with its revision of the Helm release.
    served: Vec<(App, String)>,
}

impl Watched {
    fn note(&mut self, object: Value, is_gone: bool) {
        let title = format!("{} {}", object["kind"], object["metadata"]["name"]);
        if object["type"] == "helm.sh/release.v1" {
            return;
        } else if is_gone {
            self.objects.remove(&title);
        } else {
            self.objects.insert(title, object);
        }
        self.judge.after_write(&Seen { objects: self.objects.values().cloned().collect(), ..Seen::default() });
        if self.fuse == Some(0) && !HAVE_CRASHED.swap(true, SeqCst) {
            thread::spawn(|| {
                _ = attempt(
                    "kubectl -n konfidence-system delete pods,leases --all --force --grace-period 0
                    until kubectl -n konfidence-system get leases -o name | grep -q .; do sleep 1; done; sleep 45",
                );
                HAVE_CRASHED.store(false, SeqCst);
            });
        }
        self.fuse = self.fuse.and_then(|changes| changes.checked_sub(1));
    }
}

impl Real {
    /// Creates an empty stage with its neighbour, and for Konfidence a project whose setup has all kinds that follow `first`.
    pub(super) fn new(name: &str, tools: Tools, first: &App, proxy: &Proxy) -> Self {
        // The id of the process keeps the projects of two runs on one node apart, also in the registry.
        let project = format!("{name}-{tools:?}-{}", process::id()).to_lowercase();
        let (namespace, watched) = (format!("{project}-dev"), Arc::<Mutex<Watched>>::default());
        let watch = |(group, kind): (&str, &str)| {
            let watched = watched.clone();
            let note = move |object, is_gone| watched.lock().unwrap().note(object, is_gone);
            proxy.watch(&format!("/{group}/namespaces/{namespace}/{kind}"), note)
        };
        let mut all = Vec::from(WATCHED.map(watch));
        let landscape = if first.is_shared { format!("{project}-home") } else { namespace.clone() };
        let (path, noted) = (format!("/apis/konfidence.cloud/v1alpha1/namespaces/{landscape}/stages"), watched.clone());
        all.push(proxy.watch(&path, move |stage, _| noted.lock().unwrap().stage = stage));

        let folder = PathBuf::from(env::var("KONFIDENCE_NODE").unwrap()).join("sequences").join(&project);
        let (pushed, served) = (first.clone(), Vec::new());
        let mut this = Self {
            tools,
            project,
            namespace,
            landscape,
            folder,
            watched,
            _watches: all,
            pushed,
            is_taken: true,
            is_paused: false,
            built: None,
            served,
        };
        this.write(&first.with_all_kinds());
        let set_up = if tools == Tools::Konfidence { "set_up" } else { "" };
        let neighbours =
            serde_json::json!({"apiVersion": "v1", "kind": "List", "items": first.neighbours(&this.namespace)});
        this.shell(&format!("create_namespace '{neighbours}'; {set_up}")).unwrap();
        this
    }

    pub(super) fn remove(self) {
        _ = self.shell("remove");
    }

    /// Runs commands in the stage's folder, and logs their output there.
    pub(super) fn shell(&self, commands: &str) -> Result<String, String> {
        let (project, landscape, form) = (&self.project, &self.landscape, self.pushed.form);
        let result = attempt(&format!(
            "exec 2>&1; PROJECT={project} LANDSCAPE={landscape} FORM={form:?}; source tests/node/sequences/stage.sh\n{commands}"
        ));
        let (Ok(printed) | Err(printed)) = &result;
        let mut log = OpenOptions::new().create(true).append(true).open(self.folder.join("log")).unwrap();
        writeln!(log, "$ {commands}\n{printed}").unwrap();
        result
    }

    /// Writes the files of `app`.
    pub(super) fn write(&mut self, app: &App) {
        let templates = self.folder.join(if app.form == Form::Chart { "app/templates" } else { "app" });
        fs::create_dir_all(&templates).unwrap();
        if app.form == Form::Chart {
            fs::write(self.folder.join("app/Chart.yaml"), "{apiVersion: v2, name: shop, version: 1.0.0}").unwrap();
        }
        // Helm would take two closing braces for the end of an expression, so each has its own line.
        let objects = app.objects(&self.project).into_iter().flat_map(|it| ["---\n".into(), format!("{it:#}\n")]);
        fs::write(templates.join("all.yaml"), objects.collect::<String>()).unwrap();
        let config =
            app.config(&self.project, &format!("registry.test/{}", self.project), &self.namespace, &self.landscape);
        let mut config: Value = serde_json::from_str(&config).unwrap();
        // A release that has to fail may end by its timeout. On a busy machine the good ones would reach it too.
        let has_to_fail = app.fault.is_some() || (self.is_paused && app.form == Form::Chart);
        if !has_to_fail {
            config["timeout"] = "1h".into();
        }
        fs::write(self.folder.join("konfidence.yaml"), config.to_string()).unwrap();
        if let Some(build) = app.bridge.filter(|build| self.built != Some(*build)) {
            self.shell(&format!("build $PROJECT/kafka-bridge:main {build}")).unwrap();
            self.built = Some(build);
        }
    }

    fn watched(&self) -> MutexGuard<'_, Watched> {
        self.watched.lock().unwrap()
    }

    fn status(&self) -> StageStatus {
        StageStatus(self.watched().stage.clone())
    }

    pub(super) fn seen(&self) -> Seen {
        let objects = self.watched().objects.values().cloned().collect();
        match self.tools {
            Tools::Konfidence => self.status().seen(objects),
            Tools::Plain => Seen { objects, ..Seen::default() },
        }
    }

    fn wait_for_konfidence(&self, is_reached: impl Fn() -> bool) {
        if !wait(PATIENCE, is_reached) {
            let fault = format!("it does not end: {}", self.status());
            self.watched().judge.faults.insert(fault);
        }
    }

    /// Returns how far the last push is, and accepts its findings.
    fn progress(&self) -> Progress {
        match self.status().progress_of(self.pushed.version) {
            _ if !self.is_taken => Progress::Failed,
            Progress::Stopped(hash) => {
                _ = self.shell(&format!("kf retry stage/dev --accept {hash}; sleep 1"));
                Progress::UnderWay
            }
            other => other,
        }
    }

    fn has_plainly_rolled_out(&self) -> bool {
        let seen = self.seen();
        self.is_taken && seen.has_rolled_out(&self.pushed)
    }

    /// Returns to the last version that has served, with the plain tools.
    fn return_plainly(&mut self) {
        let Some((app, revision)) = self.served.last().cloned() else { return };
        self.write(&app);
        _ = self.shell(&format!("return_plainly {revision}"));
    }

    fn patch(&self, title: &str, patch: &Value) {
        _ = self.shell(&format!("k patch {title} --type merge --patch '{patch}'"));
    }
}

impl Stage for Real {
    fn push(&mut self, app: &App, replaces: bool) {
        self.write(app);
        self.pushed = app.clone();
        let command = match self.tools {
            Tools::Konfidence => {
                format!("konfidence push --version {} {}", app.version, ["", "--replace"][usize::from(replaces)])
            }
            Tools::Plain => "apply_plainly".into(),
        };
        self.is_taken = self.shell(&command).is_ok();
    }

    fn await_end(&mut self) -> bool {
        if self.tools == Tools::Konfidence {
            self.wait_for_konfidence(|| self.progress() != Progress::UnderWay);
            return self.progress() == Progress::Serves;
        }
        let serves = self.is_taken && wait(PLAIN_PATIENCE, || self.has_plainly_rolled_out());
        if serves {
            self.served.push((self.pushed.clone(), self.shell("revision").unwrap()));
        } else {
            self.return_plainly();
        }
        serves
    }

    fn await_state(&mut self, is_reached: &dyn Fn(&Seen) -> bool) -> bool {
        if self.tools == Tools::Plain {
            wait(PLAIN_PATIENCE, || !self.is_taken || self.has_plainly_rolled_out() || is_reached(&self.seen()));
            return self.is_taken && is_reached(&self.seen());
        }
        self.wait_for_konfidence(|| self.progress() != Progress::UnderWay || is_reached(&self.seen()));
        self.progress() == Progress::UnderWay
    }

    fn abort(&mut self) {
        if self.tools == Tools::Plain {
            return self.return_plainly();
        }
        // It may have failed by itself meanwhile.
        _ = self.shell("kf abort stage/dev --reason 'it fails'");
        self.await_end();
    }

    fn roll_back(&mut self) {
        if self.tools == Tools::Plain {
            self.served.pop();
            return self.return_plainly();
        }
        let before = self.status().active();
        _ = self.shell("kf rollback stage/dev --reason slow");
        self.wait_for_konfidence(|| self.status().active() != before);
    }

    fn by_hand(&mut self, change: ByHand, app: &App) {
        let (title, patch) = change.patch(app, &self.namespace);
        self.patch(&title, &patch);
        self.is_paused |= change == ByHand::Pause;
        if change == ByHand::StopWorker && self.tools == Tools::Konfidence {
            _ = self.shell("kubectl -n $LANDSCAPE annotate kustomizations,helmreleases --all reconcile.fluxcd.io/requestedAt=now --overwrite");
        }
        if change == ByHand::ScaleDatabase {
            let has_third_pod =
                || self.watched().objects.keys().any(|it| it.starts_with("\"Pod") && it.ends_with("-2\""));
            wait(PLAIN_PATIENCE, has_third_pod);
            if self.tools == Tools::Konfidence && app.form == Form::Manifests {
                _ = self.shell("flux --namespace $LANDSCAPE reconcile kustomization konfidence");
            }
        }
    }

    fn set_outage(&mut self, outage: Outage, is_down: bool) {
        self.shell(&format!("outage {outage:?} {is_down}")).unwrap();
    }

    fn push_again(&mut self) {
        self.push(&self.pushed.clone(), false);
    }

    fn linger(&mut self) -> (Seen, String) {
        wait(PLAIN_PATIENCE, || false);
        (self.seen(), self.status().to_string())
    }

    fn create(&mut self, object: &Value) {
        _ = self.shell(&format!("k create --validate=false -f - <<<'{object}'"));
    }

    fn resume(&mut self, app: &App) {
        self.is_paused = false;
        self.patch(&app.front_end(), &serde_json::json!({"spec": {"paused": null}}));
    }

    fn crash_after(&mut self, writes: usize) {
        self.watched().fuse = Some(writes).filter(|_| self.tools == Tools::Konfidence);
    }

    fn rest(&mut self, app: &App) -> Seen {
        let seconds = if self.tools == Tools::Plain { PLAIN_PATIENCE } else { PATIENCE };
        let is_at_rest = || Judge::differences(&self.seen(), app).is_empty() && !self.status().is_returning();
        // A StatefulSet creates its next pod only when the one before is ready.
        wait(seconds, || is_at_rest() && !wait(3, || !is_at_rest()));
        self.seen()
    }

    /// Time is judged in the simulator, and measured in `figures`.
    fn seconds(&self) -> u64 {
        0
    }

    fn judge(&mut self, action: &mut dyn FnMut(&mut Judge)) {
        action(&mut self.watched().judge);
    }
}

/// Returns whether `is_reached` holds within about this time.
fn wait(seconds: u32, is_reached: impl Fn() -> bool) -> bool {
    (0..seconds * 4).any(|_| {
        thread::sleep(Duration::from_millis(250));
        is_reached()
    })
}
