//! The rules about everyday slips in the files, which need no cluster.

const SECRET: &str = "apiVersion: external-secrets.io/v1\nkind: ExternalSecret\nmetadata: {name: mail}\nspec: {secretStoreRef: {name: vault}}";
const STORE: &str = "apiVersion: external-secrets.io/v1\nkind: SecretStore\nmetadata: {name: vault}";

declare! {
    /// An object is invalid for Kubernetes or for its CRD. It is checked against the OpenAPI of a real server, the commonest of the server's further
    /// checks, and the CRDs in the files or in `--crds`. A new object that lacks a required field only warns, because it may be a patch.
    Invalid "invalid" [Refused, MayFail] Files("helm");
    harmful Set("Deployment web", "memory: 1Gi", "memory: 400MiB");
    harmless Set("Deployment web", "memory: 1Gi", "memory: 1Gi, cpu: 0.5");
    fn wrong_type(field, found, expected) "is invalid", "`{field}` has the type {found}, and must have the type {expected}",
        "correct its quotes, its dashes or its indentation";
    fn not_one_of(field, values) "is invalid", "`{field}` has an unsupported value", "write one of these: {values}";
    fn required(field) "is invalid", "the required field `{field}` is missing", "add it, or correct its indentation";
    fn no_quantity(field) "is invalid", "`{field}` is no quantity", "write it as in 400Mi, 2Gi, 500m or 0.5";
    fn no_base64(field) "is invalid", "`{field}` is not Base64", "encode it, or put the text into `stringData`";
    fn bad_name(field, limit) "is invalid", "`{field}` is too long, or has a character that it may not have",
        "use at most {limit} lower-case letters, digits and dashes, and dots in a host";
    fn bad_label(field) "is invalid", "a key or a value of `{field}` is not allowed",
        "use at most 63 letters, digits, dashes, dots and underscores, with a letter or a digit at both ends";
    fn bad_key(field) "is invalid", "a key of `{field}` is not allowed", "use only letters, digits, dashes, dots and underscores";
    fn out_of_range(field, least, most) "is invalid", "`{field}` is out of range", "write a number from {least} to {most}";
    fn repeated(field, key) "is invalid", "two entries of `{field}` have the same `{key}`", "remove or change one of the two";
    fn exclusive(one, other) "is invalid", "it sets both `{one}` and `{other}`", "remove one of the two";
    fn exceeds(field, limit) "is invalid", "`{field}` is greater than `{limit}`", "lower the first, or raise the second";
    fn no_such_volume(name) "is invalid", "it mounts the volume {name}, which its pod does not have", "add that volume, or correct the name";
    fn selector_mismatch() "is invalid", "its selector does not match the labels of its pod template", "make the two agree";
    fn decimal_mode() "is invalid", "`defaultMode` is above 0777", "write it with a leading zero, as in 0644";
    fn relative_path() "is invalid", "a path does not begin with a slash", "add one";
    fn no_schedule() "is invalid", "its schedule is no cron expression", "write the minute (0-59), the hour (0-23), the day (1-31), the month (1-12) and the day of the week (0-6)";
    fn violates(field, keyword) "is invalid", "`{field}` violates the `{keyword}` of its CRD", "`kubectl explain` shows what is allowed";
    fn version_not_served(version) "has the version {version}, which its CRD does not serve", "", "use a version that the CRD has with `served: true`";
    fn no_such_kind(version, release) "has a kind that Kubernetes {release} does not serve in {version}", "", "correct its kind or its apiVersion";

    /// An object has a field that its kind does not have, often one at the wrong indentation. kubectl and server-side apply refuse that, and other
    /// appliers drop it silently. It stops a deployment only if `--kube-version` shows that the cluster cannot have a newer field of that name.
    UnknownField "unknown-field" [MayFail, Refused] Files("kubectl");
    harmful Set("Deployment web", "securityContext: {}", "hostAliases: []");
    harmless Set("Deployment web", "nodeSelector: {}", "hostAliases: []");
    fn unknown(field) "has the unknown field `{field}`", "", "correct its name or its indentation";
    fn misspelt(field, known) "has the unknown field `{field}`", "", "write `{known}`";
    fn misplaced(field, parent) "has the unknown field `{field}`", "", "move it into `{parent}`";

    /// One map has a key twice, so the earlier value is lost. A forgotten `---` loses a whole object that way.
    DuplicateKey "duplicate-key" [MayFail, Breaks] Files("helm");
    harmful Set("ConfigMap settings", "COLOR: red", "COLOR: red, COLOR: blue");
    harmless Set("ConfigMap settings", "COLOR: red", "COLOR: red, TINT: blue");
    fn key_twice(field) "has the key `{field}` twice", "only the later one counts, and Kustomize refuses the file",
        "merge the two, or add a missing `---`";
    fn documents_merged() "shares its document with another object, which is lost", "", "put a line `---` between the two";

    /// A new reference names an object that does not exist, such as a secret store, a middleware, a role or the Service in a URL. With a cluster, the
    /// object is looked up. Between two files it is reported only if its name looks misspelt, or if the files have all others of its kind.
    Reference "reference" [MayFail] Files("flux");
    given Add(STORE), Add(SECRET);
    harmful Set("ExternalSecret mail", "name: vault", "name: valut");
    harmless Set("ExternalSecret mail", "name: vault", "name: central, kind: ClusterSecretStore");
    fn refers_to(target) "refers to {target}, which was not found", "", "correct the name or the namespace, or create it first";
    fn refers_to_near(target, known) "refers to {target}, which was not found", "", "write {known}, if you mean that";
    fn calls_nothing(place) "names a host in {place} that is no Service", "", "correct the name or the namespace, or create that Service first";
    fn calls_near(place, known) "names a host in {place} that is no Service", "", "write {known}, if you mean that";

    /// A secret that pods use becomes empty. That is what an unset variable of CI does in `--set password=$PASSWORD`.
    EmptyValue "empty-value" [Breaks, MayFail] Files("helm");
    harmful Set("Secret login", "password: first", "password: ''");
    harmless Set("ConfigMap settings", "COLOR: red", "COLOR: ''");
    fn emptied_key(key, user) "gets an empty value for {key}", "{user} reads that key", "check that the variables of your CI job are set";
    fn emptied_variable(name) "gets an empty value for the environment variable {name}", "", "check that the variables of your CI job are set";

    /// A new image is no valid reference, or with `--check-images` does not exist. The pod would end in `InvalidImageName` or `ImagePullBackOff`.
    Image "image" [Breaks, MayFail] Files("helm");
    harmful Set("Deployment web", "image: web:1.4", "image: 'web:'");
    harmless Set("Deployment web", "image: web:1.4", "image: registry.example.com:5000/web:1.5");
    fn invalid_image(image) "gets the image \"{image}\", which is no valid reference", "", "check that the variables with its repository and its tag are set";
    fn no_such_image(image) "gets the image {image}, which its registry does not have", "", "correct the tag, or push the image first";

    /// JSON or YAML inside a field no longer parses: a file in a ConfigMap, an argument, an annotation, or the values of an Application.
    EmbeddedText "embedded-text" [MayFail, Breaks] Files("helm");
    given Set("ConfigMap settings", "COLOR: red", r#"theme.json: '{"color": "red"}'"#);
    harmful Set("ConfigMap settings", r#""red"}"#, r#""red",}"#);
    harmless Set("ConfigMap settings", r#""red"}"#, r#""blue"}"#);
    fn does_not_parse(name, format, line) "has {format} that does not parse", "the mistake is in line {line} of `{name}`", "correct it";

    /// A new or changed Helm value changes nothing in the rendered objects. It is misspelt, or at the wrong level.
    UnusedValue "unused-value" [NoEffectYet] Command("helm upgrade -f prod.yaml");
    given Run("touch prod.yaml"), Set("Deployment web", "replicas: 3", "replicas: {{ .Values.replicas | default 3 }}");
    harmful Run("echo 'replica: 4' >prod.yaml");
    harmless Run("echo 'replicas: 4' >prod.yaml");
    fn unused(key) "gets the value `{key}`, which changes nothing", "", "look its name up with `helm show values`, or remove it";
    fn unused_near(key, known) "gets the value `{key}`, which changes nothing", "", "write `{known}`, if you mean that";
}
