//! The trials of a Gateway. Each writes the rules that a release would have, and judges the answers to its own requests.

use std::time::Duration;

use konfidence_registry::HttpOutgoing;
use konfidence_sdk::outgoing::{Destination, Outgoing, Request};
use konfidence_sdk_delivery::trial_rules;
use konfidence_types::delivery::SplitKind::{self, Core, Full};
use konfidence_types::delivery::VECTOR_HEADER;
use konfidence_types::policy::PREVIEW_HEADER;
use konfidence_types::{PathRewrite, RouteRule};

use super::SERVER;
use super::objects::{Objects, PORTS};
use crate::application::preflight::{Finding, State};

const OLD: i32 = PORTS[0];
const NEW: i32 = PORTS[1];
const PAUSE: Duration = Duration::from_millis(100);
/// How long a Gateway may take to apply a route.
const PATIENCE: Duration = Duration::from_secs(45);
/// The candidate's percentage, and the requests that measure it. A Gateway that is right misses the bounds once in 100,000 runs.
const SHARE: i32 = 25;
const DRAWS: usize = 200;
const BOUNDS: std::ops::RangeInclusive<usize> = 22..=80;
/// Number of requests that all have to reach one backend.
const REPEATS: usize = 20;
const USE_CORE: &str = "set `ingress.split: Core` on the DeploymentTarget";

/// What has worked, or what went wrong.
type Tried = Result<String, String>;

/// What a backend has got.
struct Answer {
    port: i32,
    path: String,
    id: String,
    cookie: Option<String>,
}

pub(super) struct Trials<'a> {
    pub(super) objects: &'a Objects<'a>,
    pub(super) client: HttpOutgoing,
}

impl Trials<'_> {
    pub(super) async fn run(&self) -> Vec<Finding> {
        let finding = |name: &str, tried: Tried, state, remedy: &str| match tried {
            Ok(seen) => Finding::new(State::Ok, format!("{name}: {seen}")),
            Err(why) => Finding::new(state, format!("{name}: {why}; {remedy}")),
        };
        if let Err(why) = self.reach().await {
            return vec![finding(
                "route",
                Err(why),
                State::Missing,
                "check --address, and name a private CA with --ca-file",
            )];
        }
        let remedy = format!(
            "check that a listener of gateway {} admits routes of namespace {}, and that --address leads to it",
            self.objects.gateway,
            self.objects.namespace()
        );
        let mut findings = vec![finding("route", self.route().await, State::Missing, &remedy)];
        if findings[0].state == State::Ok {
            findings.extend([
                finding("preview", self.preview().await, State::Missing, "releases work here only without steps"),
                finding("flip", self.flip().await, State::Missing, "use another Gateway"),
                finding("weights", self.weights().await, State::Missing, "use steps at 0 and 100 only"),
                finding("stickiness", self.stickiness().await, State::Note, USE_CORE),
                finding("strip", self.strip().await, State::Note, "do not use the annotation ingress-rewrite"),
            ]);
        }
        findings
    }

    /// Each trial has a path of its own, so that no answer stems from the rules of an earlier one.
    fn path(&self, trial: &str) -> String {
        format!("/konfidence-doctor/{}/{trial}", self.objects.name().rsplit('-').next().unwrap_or_default())
    }

    async fn write(&self, trial: &str, active: i32, step: Option<(SplitKind, i32)>) -> Result<(), String> {
        let rewrite = if trial == "strip" { PathRewrite::Strip } else { PathRewrite::None };
        let rule = |port| RouteRule {
            name: self.path(trial),
            component: String::new(),
            service: self.objects.service(port),
            port,
            rewrite,
        };
        let new = rule(NEW);
        let step = step.map(|(kind, traffic)| (&new, kind, traffic));
        let rules = trial_rules(self.objects.namespace(), self.objects.host, &rule(active), step);
        self.objects.route(&rules).await.map_err(|why| format!("the route is refused ({why})"))
    }

    /// Returns a request with a forged vector id.
    fn request(&self, trial: &str, header: Option<(&'static str, &str)>) -> Request {
        let mut request = Request::to(Destination::Server(SERVER.into(), self.path(trial) + "/page"));
        let headers = [("host", self.objects.host), (VECTOR_HEADER, "forged")].into_iter().chain(header);
        request.headers.extend(headers.map(|(name, value)| (name, value.to_owned())));
        request
    }

    async fn ask(&self, trial: &str, header: Option<(&'static str, &str)>) -> Result<Answer, String> {
        let response = self.client.send(&self.request(trial, header)).await?;
        let body = String::from_utf8_lossy(response.body.as_deref().unwrap_or_default());
        let cookie = response.headers.get("set-cookie").and_then(|it| it.split(';').next()).map(str::to_owned);
        match body.split('\n').collect::<Vec<_>>()[..] {
            [port, path, id] if let Ok(port) = port.parse() => {
                Ok(Answer { port, path: path.into(), id: id.into(), cookie })
            }
            _ => Err(format!("the answer has the status {}, and is not from the backends", response.status)),
        }
    }

    /// Waits until the backend on `port` answers. Returns its answer, and the numbers of requests and of failures until then.
    async fn until(
        &self,
        trial: &str,
        header: Option<(&'static str, &str)>,
        port: i32,
    ) -> Result<(Answer, usize, usize), String> {
        let mut last = "there is no answer".to_owned();
        let mut sent = 0;
        let mut failed = 0;
        let answered = tokio::time::timeout(PATIENCE, async {
            loop {
                sent += 1;
                match self.ask(trial, header).await {
                    Ok(answer) if answer.port == port => return Ok(answer),
                    Ok(_) => last = "the other backend answers".into(),
                    Err(why) => (last, failed) = (why, failed + 1),
                }
                // A Gateway may object for a moment, until it has seen the Services.
                if sent % 50 == 0
                    && let Some(objection) = self.objects.objection().await
                {
                    return Err(format!("the Gateway rejects the route ({objection})"));
                }
                tokio::time::sleep(PAUSE).await;
            }
        });
        let answer = answered.await.map_err(|_| format!("after {} seconds {last}", PATIENCE.as_secs()))??;
        Ok((answer, sent, failed))
    }

    /// Fails unless every request reaches the backend on `port`, with that one's id.
    async fn always(
        &self,
        trial: &str,
        header: Option<(&'static str, &str)>,
        port: i32,
        what: &str,
    ) -> Result<(), String> {
        for _ in 0..REPEATS {
            let answer = self.ask(trial, header).await?;
            if answer.port != port {
                return Err(format!("{what} reaches the wrong backend"));
            }
            self.has_own_id(&answer)?;
        }
        Ok(())
    }

    fn has_own_id(&self, answer: &Answer) -> Result<(), String> {
        match &*answer.id {
            id if id == self.objects.service(answer.port) => Ok(()),
            id if id.contains("forged") => Err("a client's own x-vector-id reaches the backend".into()),
            _ => Err("the backend does not get its x-vector-id".into()),
        }
    }

    /// Fails unless the Gateway answers at all. Some open their port only for a route, so that is written first.
    async fn reach(&self) -> Result<(), String> {
        // The next trial writes it again, and reports a refusal.
        _ = self.write("release", OLD, None).await;
        let mut last = "there is no answer".to_owned();
        let answered = tokio::time::timeout(PATIENCE / 3, async {
            while let Err(why) = self.client.send(&self.request("release", None)).await {
                last = why;
                tokio::time::sleep(PAUSE).await;
            }
        });
        answered.await.map_err(|_| last)
    }

    async fn route(&self) -> Tried {
        self.write("release", OLD, None).await?;
        self.has_own_id(&self.until("release", None, OLD).await?.0)?;
        Ok(format!("requests for {} arrive, and a client's own x-vector-id is replaced", self.objects.host))
    }

    async fn preview(&self) -> Tried {
        self.write("release", OLD, Some((Core, 0))).await?;
        let value = self.objects.service(NEW);
        self.until("release", Some((PREVIEW_HEADER, &value)), NEW).await?;
        self.always("release", Some((PREVIEW_HEADER, &value)), NEW, "a preview").await?;
        self.always("release", Some((PREVIEW_HEADER, "guessed")), OLD, "a request with a wrong value").await?;
        Ok("only requests with the right header reach the new version".into())
    }

    async fn flip(&self) -> Tried {
        self.write("release", NEW, None).await?;
        let (_, sent, failed) = self.until("release", None, NEW).await?;
        self.always("release", None, NEW, "a request after the switch").await?;
        Ok(format!("one write moves all requests; {failed} of {sent} failed meanwhile"))
    }

    /// Returns the answers to requests without a cookie, if the new version gets about its share.
    async fn draw(&self, trial: &str, kind: SplitKind) -> Result<Vec<Answer>, String> {
        self.write(trial, OLD, Some((kind, SHARE))).await?;
        self.until(trial, None, NEW).await?;
        let mut answers = Vec::new();
        for _ in 0..DRAWS {
            answers.push(self.ask(trial, None).await?);
        }
        match answers.iter().filter(|answer| answer.port == NEW).count() {
            new if BOUNDS.contains(&new) => Ok(answers),
            new => Err(format!("at {SHARE}%, {new} of {DRAWS} requests reach the new version")),
        }
    }

    async fn weights(&self) -> Tried {
        let answers = self.draw("weights", Core).await?;
        if answers.iter().any(|answer| !answer.id.is_empty()) {
            return Err("a client's own x-vector-id reaches the backend".into());
        }
        let new = answers.iter().filter(|answer| answer.port == NEW).count();
        Ok(format!("at {SHARE}%, {new} of {DRAWS} requests reach the new version, so the split Core works"))
    }

    async fn stickiness(&self) -> Tried {
        let answers = self.draw("stickiness", Full).await?;
        answers.iter().try_for_each(|answer| self.has_own_id(answer))?;
        for port in PORTS {
            let cookie = answers.iter().find(|answer| answer.port == port).and_then(|answer| answer.cookie.as_ref());
            let cookie = format!("a=b; {}", cookie.ok_or("the responses set no cookie")?);
            self.always("stickiness", Some(("cookie", &cookie)), port, "a request with a cookie").await?;
        }
        Ok("a cookie keeps a browser on its version, and each gets its x-vector-id, so the split Full works".into())
    }

    async fn strip(&self) -> Tried {
        self.write("strip", OLD, None).await?;
        match &*self.until("strip", None, OLD).await?.0.path {
            "/page" => Ok("the prefix is removed from the path".into()),
            _ => Err("the backend does not get the path without its prefix".into()),
        }
    }
}
