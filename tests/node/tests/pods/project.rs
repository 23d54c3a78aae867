//! A project like that of the guide, under another name and with a Gateway port of its own.

use crate::guide;
use crate::shell::{run, until};

pub(crate) struct Project {
    pub(crate) name: &'static str,
    pub(crate) port: u16,
}

impl Project {
    /// Creates it with a deployer template of its own name: `examples/deployer/TEMPLATE.yaml` after the `sed` script `edit`.
    /// Its vectors are published until a test has them assembled.
    pub(crate) fn create(name: &'static str, port: u16, template: &str, edit: &str) -> Self {
        let project = Self { name, port };
        project.add_template(name, &format!("cat examples/deployer/{template}.yaml"), edit);
        let setup = guide::commands("2.").replace("shop", name).replace("$GATEWAY_PORT", &port.to_string());
        let renamed = format!("sed 's/shop/{name}/g; s/two-services/{name}/' examples/two-services/");
        let setup = setup
            .replace("kubectl apply -f examples/two-services/", &renamed)
            .replace(".yaml\n", ".yaml | kubectl apply -f -\n");
        run(&setup);
        project.apply_vector_template(&format!(
            "metadata: {{name: {name}}}\nspec: {{uploadTarget: $REGISTRY/{name}/app, components: [{{name: unused}}]}}"
        ));
        project
    }

    /// Applies the deployer template that `source` prints under `name`, with the node's authority.
    pub(crate) fn add_template(&self, name: &str, source: &str, edit: &str) {
        assert!(name.starts_with(self.name));
        run(&format!(
            "{source} | sed -e 's/^  name: .*/  name: {name}/; s/# certSecretRef/certSecretRef/' -e '{edit}' | kubectl apply -f -"
        ));
    }

    fn apply_vector_template(&self, fields: &str) {
        let head = "apiVersion: konfidence.cloud/v1alpha1\nkind: VectorTemplate";
        run(&format!("kubectl -n {} apply -f - <<END\n{head}\n{fields}\nEND", self.name));
    }

    /// Returns `kubectl` with these arguments, in the namespace of the landscape.
    pub(crate) fn kubectl(&self, arguments: &str) -> String {
        format!("kubectl -n {}-lab {arguments}", self.name)
    }

    /// Returns a script that copies the sample's manifests with this version into a new working directory, and edits them.
    pub(crate) fn manifests(version: &str, edit: &str) -> String {
        format!(
            r#"copy=$(mktemp -d); cp examples/two-services/manifests/* $copy; cd $copy
            sed -i "s/value: 1.0.0/value: {version}/; s|image: .*|image: $BUSYBOX|" *.yaml
            {edit}
            "#
        )
    }

    /// Pushes the sample's manifests with `version` inside under `tag`, after the script `edit`.
    pub(crate) fn push(&self, tag: &str, version: &str, edit: &str) {
        let push =
            format!("flux push artifact oci://$REGISTRY/{}/app:{tag} --path . --source test --revision 1", self.name);
        run(&(Self::manifests(version, edit) + &push));
    }

    /// Pushes and publishes a version, and returns its vector id.
    pub(crate) fn release(&self, version: &str, edit: &str) -> String {
        self.push(version, version, edit);
        self.publish(version)
    }

    pub(crate) fn publish(&self, version: &str) -> String {
        run(&format!("konfidence -n {0} publish {0} {version}", self.name));
        let select =
            format!(r#"{{.items[?(@.spec.vector==\"$REGISTRY/{}/app:{version}\")].metadata.name}}"#, self.name);
        until(&self.kubectl(&format!(r#"get vectordeployments -o "jsonpath={select}""#)), "dev-")
    }

    /// Pushes a chart from `helm create`, changed as `docs/routing/guide.md` says and then by the script `edit`. From
    /// then on the project's vectors are assembled from that chart and the image `web`.
    pub(crate) fn assemble_with_chart(&self, edit: &str) {
        let name = self.name;
        run(&format!(
            r#"cd $(mktemp -d); helm create chart; cd chart
            sed -i 's/^  port: 80$/  port: 8080/; s/^imagePullSecrets: .*/imagePullSecrets: [{{name: registry-login}}]/' values.yaml
            sed -i 's|^metadata:|&\n  annotations: {{konfidence.cloud/deployment-result: web, konfidence.cloud/ingress: "true", konfidence.cloud/ingress-rewrite: strip}}|' \
                templates/service.yaml
            {edit}
            helm package .; helm push chart-0.1.0.tgz oci://$REGISTRY/{name}"#
        ));
        self.apply_vector_template(&format!(
            r#"metadata: {{name: {name}, annotations: {{konfidence.cloud/mode: assemble}}}}
spec:
  uploadTarget: $REGISTRY/{name}/vector
  components: [{{name: $REGISTRY/{name}/chart:^0.1}}, {{name: $REGISTRY/{name}/web:^1}}]
  credentials: {{ocm: {{refs: [{{name: registry-login}}, {{name: registry-ca}}]}}}}
  vectorConfig: {{authored: {{motto: "it's \\"fresh\\":\\n- \${{id}} 🥐"}}}}
  settle: 0s
  reconcileInterval: 10s"#
        ));
    }

    /// Pushes an image `web` that answers as the sample does. A chart's pods have the hash of the id in their names.
    pub(crate) fn push_image(&self, version: &str) {
        run(&format!(
            r#"cd $(mktemp -d); mkdir cgi-bin
            cat >cgi-bin/index.cgi <<'END'
#!/bin/sh
id=dev-$(hostname | cut -d - -f 2)
printf 'Content-Type: text/plain\r\n\r\nweb: %s\ncart: %s\nx-vector-id: %s\n' "{version} of $id" "{version} of $id" "$HTTP_X_VECTOR_ID"
END
            chmod +x cgi-bin/index.cgi
            node-image push $REGISTRY/{}/web:{version} /bin/httpd,-f,-p,8080,-h,/ busybox cgi-bin"#,
            self.name
        ));
    }

    /// Returns the config that the pods of the chart have been given.
    pub(crate) fn motto_of_pods(&self) -> serde_json::Value {
        let annotation = r"'jsonpath={.items[0].metadata.annotations.konfidence\.cloud/vector-config}'";
        let config: serde_json::Value = run(&self.kubectl(&format!("get pods -o {annotation}"))).parse().unwrap();
        config["authored"]["motto"].clone()
    }

    /// Creates a volume, and returns a script that writes a claim for it into `file`. Flux waits until a claim is bound.
    pub(crate) fn claim(&self, file: &str) -> String {
        let spec = format!("storageClassName: {}, accessModes: [ReadWriteOnce]", self.name);
        run(&format!(
            "kubectl create -f - <<<'---
{{apiVersion: v1, kind: PersistentVolume, metadata: {{generateName: data-}}, spec: {{{spec}, capacity: {{storage: 1Mi}}, hostPath: {{path: /run}}}}}}'"
        ));
        format!(
            "printf '%s\\n' 'apiVersion: v1' 'kind: PersistentVolumeClaim' 'metadata: {{name: data}}' \
                'spec: {{{spec}, resources: {{requests: {{storage: 1Mi}}}}}}' >{file}"
        )
    }

    /// Waits until `konfidence status` says `text`, and returns all that it says.
    #[track_caller]
    pub(crate) fn until_status_says(&self, text: &str) -> String {
        until(&format!("konfidence status -n {}", self.name), text)
    }

    pub(crate) fn active_id(&self) -> String {
        until(&self.kubectl("get stage dev -o jsonpath={.status.active.vectorDeployment}"), "dev-")
    }

    /// Waits until no Deployment and no Service of a vector is left.
    #[track_caller]
    pub(crate) fn until_removed(&self, id: &str) {
        let hash = id.strip_prefix("dev-").unwrap();
        until(
            &self.kubectl(&format!("get deployments,services -o name | sed -n /{hash}/p | wc -l | sed 's/^/left=/'")),
            "left=0",
        );
    }
}

/// The value in the config of [`Project::assemble_with_chart`], with what could break out of a patch.
pub(crate) const MOTTO: &str = "it's \"fresh\":\n- ${id} 🥐";
