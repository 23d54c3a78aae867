//! The hosts of each stage, and what an Ingress or a route asks for.

use serde_json::json;

use super::layout::{INGRESS, ROUTE, SERVICE, WEB};
use super::{Work, assert_has, assert_refused};

#[test]
fn d120_no_host_is_pushed_to_two_stages() {
    let Some(work) = Work::with(&[("app/a.yaml", &[SERVICE, INGRESS].join("\n---\n"))]).map(Work::serving) else {
        return;
    };
    assert_has(
        &work.sh("init; konfidence setup --yes").stderr,
        &["shop.example in both dev and prod", "--host 'dev=shop.example=NAME'"],
    );
    assert_refused(&work.sh("konfidence push"), &["could reach the users"]);
    assert_refused(
        &work.sh("init --force --host dev=shop.exmple=dev.example"),
        &["no Ingress or route has the host shop.exmple"],
    );
    work.sh("init --force --host dev=shop.example=dev.example; konfidence push").ok();
    assert_eq!(work.objects("konfidence render --stage dev")[0]["spec"]["rules"][0]["host"], "dev.example");
}

#[test]
fn d120_an_alias_a_name_in_the_dns_and_a_longer_path_reach_the_users_of_prod_too() {
    let annotated = |object: &str, annotation| {
        object.replacen("metadata: {", &format!("metadata: {{annotations: {{{annotation}: www.example}}, "), 1)
    };
    let alias = annotated(INGRESS, "nginx.ingress.kubernetes.io/server-alias");
    let balancer = annotated(SERVICE, "external-dns.alpha.kubernetes.io/hostname");
    for (dev, prod, warning) in [
        (&*alias.replace("shop.", "dev."), &*alias, "www.example in both dev and prod"),
        (&balancer, &balancer, "www.example in both dev and prod"),
        (INGRESS, &INGRESS.replace("/api/", "/"), "takes /api on shop.example from the users of prod"),
    ] {
        let Some(work) = Work::with(&[("app/dev/a.yaml", dev), ("app/prod/a.yaml", prod)]) else { return };
        assert_has(&work.sh("init").stderr, &[warning]);
    }
}

#[test]
fn d128_an_annotation_is_ignored_translated_named_or_refused() {
    let annotations = ["ssl-redirect: 'false'", "proxy-read-timeout: '30'", "proxy-body-size: 8m", "auth-url: a"];
    let annotations = annotations.map(|it| format!("nginx.ingress.kubernetes.io/{it}")).join(", ");
    let ingress = INGRESS.replace("name: own", &format!("name: own, annotations: {{{annotations}}}"));
    let Some(work) = Work::with(&[("app/a.yaml", &[WEB, SERVICE, &ingress].join("\n---\n"))]).map(Work::serving) else {
        return;
    };
    let init = "init --stages prod --gateway edge/public";
    assert_refused(&work.sh(init), &["auth-url", "without"]);
    let warnings = work.sh(&format!("{init} --route-without auth-url")).stderr;
    assert!(warnings.contains("proxy-body-size") && !warnings.contains("ssl-redirect"), "{warnings}");
    let plan = work.sh("konfidence push --no-publish --no-pin --version 1.0.0; oras manifest fetch-config --plain-http $R/application:1.0.0");
    assert_has(&plan.ok(), &[r#""timeout":"300s""#]);
}

#[test]
fn d129_a_login_guards_the_stages_route_too() {
    let policy = "{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: SecurityPolicy, metadata: {name: login}, spec: {targetRef: {kind: HTTPRoute, name: own}}}";
    let objects = [WEB, SERVICE, ROUTE, policy].join("\n---\n");
    let Some(work) = Work::with(&[("app/a.yaml", &objects)]) else { return };
    let rendered = work.objects("init --stages prod --gateway edge/public >&2; konfidence render");
    let targets = &rendered.iter().find(|it| it["kind"] == "SecurityPolicy").unwrap()["spec"]["targetRefs"];
    assert_eq!(json!([targets[0]["name"], targets[1]["name"]]), json!(["own", "konfidence-stage-prod"]));
    work.write("app/a.yaml", &objects.replace("HTTPRoute, name: own", "HTTPRoute, name: own, sectionName: a"));
    assert_refused(&work.sh("konfidence render"), &["SecurityPolicy login", "guards only some paths"]);
}

/// Returns a project with these `objects` beside `web`, and these further fields of its route.
fn routed(objects: &str, fields: &str) -> Option<Work> {
    let route = format!("{{gateway: edge/public/https, {fields}}}");
    let config =
        format!("{{project: shop, registry: a.example/shop, manifests: app, stages: {{prod: {{route: {route}}}}}}}");
    Work::with(&[("app/a.yaml", &[WEB, SERVICE, objects].join("\n---\n")), ("konfidence.yaml", &config)])
}

fn annotated(annotations: &str) -> String {
    INGRESS.replace("name: own", &format!("name: own, annotations: {{{annotations}}}"))
}

#[test]
fn d250_no_guard_is_lost_in_silence() {
    let auth = annotated("nginx.ingress.kubernetes.io/auth-url: a");
    let filtered = ROUTE.replace("backendRefs", "filters: [{type: ExtensionRef}], backendRefs");
    // The host of the route has another Service in the files.
    let public = INGRESS.replace("own", "public").replace("shop.", "www.").replace("name: web", "name: pages");
    let policy = "{apiVersion: a.example/v1, kind: Login, metadata: {name: a}, spec: {targetRefs: [{kind: HTTPRoute, name: own}]}}";
    let elsewhere = "hosts: [www.example], paths: {/: web}";
    for (objects, fields, guard) in [
        (auth.clone(), "paths: {/: web}", "auth-url"),
        (filtered, "paths: {/: web}", "ExtensionRef"),
        (format!("{auth}\n---\n{public}"), elsewhere, "auth-url"),
        (annotated("k8s.apisix.apache.org/allowlist-source-range: 10.0.0.0/8"), "hosts: []", "allowlist-source-range"),
        (annotated("ingress.pomerium.io/allowed_domains: a"), "hosts: []", "allowed_domains"),
        (annotated("zalando.org/skipper-predicate: a"), "hosts: []", "skipper-predicate"),
        (annotated("traefik.ingress.kubernetes.io/router.tls.options: a"), "hosts: []", "router.tls.options"),
        (annotated("proxy.example/ip-whitelist: a"), "hosts: []", "ip-whitelist"),
    ] {
        let Some(work) = routed(&objects, fields) else { return };
        assert_refused(&work.sh("konfidence render"), &[&format!("without: [{guard}]")]);
        work.sh(&format!("sed -i 's/gateway:/without: [{guard}], &/' konfidence.yaml; konfidence render")).ok();
    }
    let Some(work) = routed(&[ROUTE, policy, &public].join("\n---\n"), elsewhere) else { return };
    assert_refused(&work.sh("konfidence render"), &["Login a guards a Service on another host"]);
    let Some(work) = routed(&annotated("nginx.ingress.kubernetes.io/enable-cors: 'true'"), "paths: {/: web}") else {
        return;
    };
    assert_has(&work.sh("konfidence render").stderr, &["no timeout, CORS, rewrite or redirect of Ingress own"]);
}

#[test]
fn d251_a_redirect_keeps_its_status() {
    let nginx = |pairs: &[&str]| {
        annotated(
            &pairs.iter().map(|pair| format!("nginx.ingress.kubernetes.io/{pair}")).collect::<Vec<_>>().join(", "),
        )
    };
    let secure = nginx(&["force-ssl-redirect: 'true'"]);
    let moved = |annotations: &[&str]| {
        format!("{INGRESS}\n---\n{}", nginx(annotations).replace("own", "old").replace("shop.", "old."))
    };
    for (objects, fields, status, warning) in [
        (secure.clone(), "httpListener: http", 308, "Gateway API 1.5"),
        (secure.clone(), "httpListener: http, paths: {/: web}", 308, "Gateway API 1.5"),
        (secure, "httpListener: http, without: [http-redirect-code]", 301, ""),
        (moved(&["permanent-redirect: /a", "permanent-redirect-code: '308'"]), "hosts: []", 308, "Gateway API 1.5"),
        (moved(&["temporal-redirect: /a", "temporal-redirect-code: '307'"]), "hosts: []", 307, "Gateway API 1.5"),
        (moved(&["permanent-redirect: /a"]), "hosts: []", 301, ""),
    ] {
        let Some(work) = routed(&objects, fields) else { return };
        let ended = work.sh("konfidence init --setup-only; cat setup.yaml");
        assert_eq!(ended.stderr.contains("Gateway API 1.5"), !warning.is_empty(), "{}", ended.stderr);
        assert_has(&ended.ok(), &[&format!("statusCode: {status}")]);
    }
}
