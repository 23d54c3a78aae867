//! Command lines, and the dry runs that stand for them.

use konfidence_sdk_impact::forecast::{CommandLine, ForecastError, read_objects};
use proptest::prelude::*;
use proptest::sample::select;

fn parse(line: &str) -> Result<CommandLine, ForecastError> {
    CommandLine::parse(line.split(' ').map(str::to_owned).collect())
}

#[test]
fn f1_another_command_is_refused_with_its_remedy() {
    for (line, part) in [
        ("helmfile apply", "does not know helmfile"),
        ("sh -c helm", "pipe them into `konfidence impact -`"),
        ("helm uninstall shop", "the verb uninstall"),
        ("helm secrets upgrade shop .", "the verb secrets"),
        ("helm --kube-context upgrade delete shop", "the verb delete"),
        ("helm --install upgrade shop .", "--install is no option"),
        ("helm upgrade shop . --help", "deploys nothing"),
        ("helm upgrade shop . --description", "ends with --description"),
        ("helm upgrade shop . --dry-run=none", "--dry-run of its own"),
        ("helm upgrade -- shop .", "`--` of its own"),
        ("helm upgrade shop . --set key= -----BEGIN", "word 7 of the command"),
        ("kubectl delete -f a.yaml", "the verb delete"),
        ("kubectl apply -f a.yaml --dry_run=none", "--dry-run of its own"),
        ("kubectl apply set-last-applied -f a.yaml", "takes no argument"),
        ("kubectl apply", "either -f or -k"),
        ("kubectl apply -f https://shop.example/a.yaml", "download it"),
        ("kubectl apply -f a.yaml -l a>1", "no label selector"),
    ] {
        let message = parse(line).unwrap_err().to_string();
        assert!(message.contains(part), "{line}: {message}");
    }
}

#[test]
fn f7_a_dry_run_has_each_option_in_one_word() {
    for (line, dry_run) in [
        (
            "/opt/helm3 -nshop upgrade -if a.yaml shop . --description --wait -oyaml --debug --later=1",
            "/opt/helm3 upgrade --dry-run=server --output=json --namespace=shop --install --values=a.yaml --description=--wait --later=1 shop .",
        ),
        (
            "helm upgrade --server-side false shop .",
            "helm upgrade --dry-run=server --output=json --server-side=false shop .",
        ),
        ("helm install --server-side shop .", "helm install --dry-run=server --output=json --server-side shop ."),
        (
            "kubectl apply -Rf- --force --prune -l=app=shop",
            "kubectl apply --dry-run=client --output=json --validate=false --recursive --filename=- --prune --selector=app=shop",
        ),
    ] {
        assert_eq!(parse(line).unwrap().dry_run().join(" "), dry_run);
    }
}

const COMMON: &[&str] =
    &["", "-", "--", "a", "a", "-n", "-f", "-f", "-o", "-l", "--dry-run", "--dry_run=none", "--dry-run=false", "--x=1"];
const OF_HELM: &[&str] =
    &["--description", "--set", "--wait", "-i", "-if", "--server-side", "--kube-context", "--atomic", "--output=yaml"];
const OF_KUBECTL: &[&str] =
    &["--prune", "--force", "-R", "--field-manager", "--validate", "--cascade", "--context", "--filename=a", "-v"];

fn lines() -> impl Strategy<Value = Vec<String>> {
    let commands = [("helm", "upgrade", OF_HELM), ("helm", "install", OF_HELM), ("kubectl", "apply", OF_KUBECTL)];
    select(commands.to_vec()).prop_flat_map(|(program, verb, own)| {
        let words = |count| prop::collection::vec(select([COMMON, own, own].concat()), count);
        (words(0..2), words(0..6)).prop_map(move |(before, after)| {
            [vec![program], before, vec![verb], after].concat().into_iter().map(str::to_owned).collect()
        })
    })
}

/// Returns the last value of `--dry-run` as the programs' parser reads it, if `takes_value` says which options take one.
fn dry_run_in(words: &[String], takes_value: impl Fn(&str) -> bool) -> Option<String> {
    let mut mode = None;
    let mut words = words.iter().map(|word| word.replace('_', "-"));
    while let Some(word) = words.next().filter(|word| word != "--") {
        if let Some(value) = word.strip_prefix("--dry-run") {
            mode = Some(value.to_owned());
        } else if word.starts_with('-') && !word.contains('=') && takes_value(&word) {
            words.next();
        }
    }
    mode
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3000, failure_persistence: None, ..ProptestConfig::default() })]

    /// F7. It holds even if the table of options is wrong about which of them take a value.
    #[test]
    fn no_accepted_line_deploys(words in lines(), greedy in any::<u32>()) {
        if let Ok(line) = CommandLine::parse(words) {
            let dry_run = line.dry_run();
            prop_assert!(["upgrade", "install", "apply"].contains(&dry_run[1].as_str()), "{dry_run:?}");
            let mode = dry_run_in(&dry_run, |option| (greedy >> (option.len() % 32)) & 1 == 1);
            prop_assert!(matches!(mode.as_deref(), Some("=server" | "=client")), "{dry_run:?}");
        }
    }
}

#[test]
fn f8_an_option_of_helm_hides_its_variable() {
    let variable = |name: &str| {
        ["HELM_NAMESPACE", "HELM_KUBECONTEXT", "HELM_KUBEASGROUPS"].contains(&name).then(|| "a,b".to_owned())
    };
    let connection = parse("helm upgrade shop . -n dev -n prod").unwrap().connection(variable);
    assert_eq!(connection.namespace.as_deref(), Some("prod"));
    assert_eq!((connection.context.as_deref(), connection.as_groups), (Some("a,b"), vec!["a".into(), "b".into()]));
    assert_eq!(parse("kubectl apply -f a").unwrap().connection(variable).namespace, None);
}

#[test]
fn f10_only_the_objects_of_the_selector_are_applied() {
    let config = |name: &str, labels: &str| {
        format!("---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, labels: {{{labels}}}}}}}\n")
    };
    let objects =
        read_objects(&[config("a", "app: web, tier: x"), config("b", "app: db"), config("c", "")].concat(), "")
            .unwrap();
    for (selector, names) in [
        ("app==web", "a"),
        ("app!=web", "bc"),
        ("app in (web, db),!tier", "b"),
        ("app", "ab"),
        ("app notin (db)", "ac"),
    ] {
        let line =
            CommandLine::parse(["kubectl", "apply", "-f", "a", "-l", selector].map(str::to_owned).to_vec()).unwrap();
        let created = line.kubectl_proposal(objects.clone(), "shop", None).unwrap().after(Vec::new()).created;
        assert_eq!(
            created.iter().map(|subject| subject.object.replace("ConfigMap ", "")).collect::<String>(),
            names,
            "{selector}"
        );
    }
}

#[test]
fn f18_an_input_is_replaced_in_its_own_word() {
    let line = parse("helm upgrade p . -fp,q --set-file a=p,b=r --set c=p -f p").unwrap();
    assert_eq!(line.inputs(), ["p", "q", "p", "r", "p"]);
    assert_eq!(
        line.with_input("p", "new").words().join(" "),
        "helm upgrade p . -fnew,q --set-file a=new,b=r --set c=p -f new"
    );
}
