//! What the level `baseline` of Kubernetes' Pod Security Standards forbids.

use serde_json::Value;

use super::Object;
use super::json::{find_all, items, text};

const CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];
const SYSCTLS: [&str; 6] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_syncookies",
];
const SELINUX_TYPES: [&str; 5] = ["", "container_t", "container_init_t", "container_kvm_t", "container_engine_t"];

#[doc(hidden)]
impl Object {
    /// Returns the spec of each of its pods, with its JSON pointer.
    pub fn pod_specs(&self) -> Vec<(String, &Value)> {
        if self.images.is_empty() {
            return Vec::new();
        }
        if let Some(spec) = self.json().pointer("/spec/template/spec").filter(|spec| spec["containers"].is_array()) {
            return vec![("/spec/template/spec".into(), spec)];
        }
        find_all(self.json(), "", |value| value["containers"].is_array())
    }

    /// Returns the first thing that its pods need and `baseline` forbids.
    pub fn privilege(&self) -> Option<String> {
        let annotations = &self.json()["spec"]["template"]["metadata"]["annotations"];
        let is_unconfined = |(name, value): (&String, &Value)| name.contains("apparmor") && value == "unconfined";
        let by_annotation = super::json::fields(annotations).any(is_unconfined).then(|| "no AppArmor profile".into());
        self.pod_specs().into_iter().find_map(|(_, pod)| of_pod(pod)).or(by_annotation)
    }
}

fn of_pod(pod: &Value) -> Option<String> {
    if let Some(field) = ["hostNetwork", "hostPID", "hostIPC"].into_iter().find(|field| pod[*field] == true) {
        return Some(field.into());
    }
    if items(&pod["volumes"]).iter().any(|volume| volume["hostPath"].is_object()) {
        return Some("a hostPath".into());
    }
    let mut sysctls = items(&pod["securityContext"]["sysctls"]).iter().map(|sysctl| text(&sysctl["name"]));
    if let Some(name) = sysctls.find(|name| !SYSCTLS.contains(name) && !name.starts_with("net.ipv4.tcp_keepalive")) {
        return Some(format!("the sysctl {name}"));
    }
    let mut containers = items(&pod["containers"]).iter().chain(items(&pod["initContainers"]));
    of_context(&pod["securityContext"]).or_else(|| containers.find_map(of_container))
}

fn of_container(container: &Value) -> Option<String> {
    if items(&container["ports"]).iter().any(|port| port["hostPort"].as_i64() > Some(0)) {
        return Some("a hostPort".into());
    }
    let probes = ["livenessProbe", "readinessProbe", "startupProbe"].map(|probe| &container[probe]);
    if probes.iter().any(|probe| ["httpGet", "tcpSocket"].iter().any(|way| !text(&probe[*way]["host"]).is_empty())) {
        return Some("a probe with a host".into());
    }
    of_context(&container["securityContext"])
}

fn of_context(context: &Value) -> Option<String> {
    let mut added = items(&context["capabilities"]["add"]).iter().map(text);
    if let Some(capability) = added.find(|capability| !CAPABILITIES.contains(capability)) {
        return Some(format!("the capability {capability}"));
    }
    let selinux = &context["seLinuxOptions"];
    let has_own_identity = ["user", "role"].iter().any(|field| !text(&selinux[*field]).is_empty());
    let needs = [
        (context["privileged"] == true, "a privileged container"),
        (context["windowsOptions"]["hostProcess"] == true, "a host process"),
        (context["procMount"] == "Unmasked", "an unmasked /proc"),
        (context["seccompProfile"]["type"] == "Unconfined", "no seccomp profile"),
        (context["appArmorProfile"]["type"] == "Unconfined", "no AppArmor profile"),
        (has_own_identity || !SELINUX_TYPES.contains(&text(&selinux["type"])), "options of SELinux"),
    ];
    needs.into_iter().find_map(|(is_needed, what)| is_needed.then(|| what.to_owned()))
}
