#!/bin/bash
# Process 1 of the node, in its folder. It starts all programs, writes the file `ready`, and runs its arguments. When those
# end, so does the node.
set -euo pipefail
node=$PWD
libraries=$(printf '%s:' "$node"/debian/{usr/,}lib/*-linux-gnu)
export PATH=$node/bin:$node/debian/usr/bin:$node/debian/usr/sbin:$PATH LD_LIBRARY_PATH=${libraries%:}
export HOME=$node SSL_CERT_FILE=$node/ca.crt KUBECONFIG=$node/system.kubeconfig
mkdir log var-lib var-log

# needs WHAT COMMAND...: ends the node with an explanation if the machine lacks a feature.
needs() {
    "${@:2}" || { echo "this machine cannot run the node: it needs $1"; exit 1; }
}

# start NAME ARGUMENTS...
start() {
    { "$@" >"log/$1.log" 2>&1 || true; echo "$1 has ended:"; tail -n 5 "log/$1.log"; touch ended; } </dev/null &
}

await() {
    until "$@" >/dev/null 2>&1; do
        [ ! -e ended ] || exit 1
        sleep 0.3
    done
}

# The mounts are those of this namespace. Without write access to the cgroups, no program can change the machine's.
awk '$2 ~ "^/sys/fs/cgroup" {print $2}' /proc/mounts | xargs --no-run-if-empty -n 1 mount -o remount,bind,ro
# resolv.conf may be a link into /run, which is about to be hidden.
resolver=$(realpath /etc/resolv.conf)
mount -t tmpfs tmpfs /run
[ -e "$resolver" ] || install -D /dev/null "$resolver"
mount --bind var-lib /var/lib
mount --bind var-log /var/log
mount --bind config/hosts /etc/hosts
mount --bind config/resolv.conf /etc/resolv.conf
mount --make-rshared /
hostname node

mkdir -p probe/{lower,upper,work,merged}
needs "overlay mounts in a user namespace (Linux 5.11), and a folder that is not itself on an overlay" \
    mount -t overlay overlay -o lowerdir=probe/lower,upperdir=probe/upper,workdir=probe/work probe/merged
umount probe/merged
needs "nftables with NAT in the kernel" \
    nft 'add table ip probe; add chain ip probe out { type nat hook postrouting priority 0; masquerade; }; delete table ip probe'

# Both ends of the link stay in this namespace, so the default route leads nowhere.
ip link set lo up
needs "veth devices in the kernel" ip link add node0 type veth peer name node1
ip address add 10.99.0.1/24 dev node0
ip link set node0 up
ip link set node1 up
ip route add default dev node0
echo 1 >/proc/sys/net/ipv4/ip_forward

# One authority, and one certificate for all servers and for the API server as the kubelet's client.
key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 365)
{
    openssl req -x509 "${key[@]}" -subj /CN=authority -keyout ca.key -out ca.crt
    openssl req -x509 "${key[@]}" -subj /CN=node -keyout tls.key -out tls.crt -CA ca.crt -CAkey ca.key \
        -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth \
        -addext subjectAltName=IP:10.99.0.1,IP:10.96.0.1,DNS:node,DNS:kubernetes.default.svc,DNS:registry.test
    openssl genrsa -out accounts.key 2048
} 2>log/openssl.log

# The policies of the chart exempt system:masters, so `admin` has its rights from a role binding.
for user in system:system:masters admin:admins; do
    token=$(openssl rand -hex 16)
    echo "$token,${user%%:*},${user%%:*},${user#*:}" >>tokens.csv
    sed "s|TOKEN|$token|; s|AUTHORITY|$(base64 -w 0 ca.crt)|" config/kubeconfig >"${user%%:*}.kubeconfig"
done
sed -i "s|NODE|$node|g" config/{containerd.toml,kubelet.yaml,kube-proxy.yaml,Corefile}

start etcd --data-dir /run/etcd --unsafe-no-fsync --log-level warn
start containerd --config config/containerd.toml
start docker-registry serve config/registry.yaml
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.99.0.1 --authorization-mode RBAC \
    --service-cluster-ip-range 10.96.0.0/16 --tls-cert-file tls.crt --tls-private-key-file tls.key \
    --token-auth-file tokens.csv --service-account-issuer https://kubernetes.default.svc \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
    --kubelet-client-certificate tls.crt --kubelet-client-key tls.key

await ctr version
node-image import registry.test/pause:1 /bin/sleep,infinity busybox

await kubectl get --raw /readyz
kubectl create clusterrolebinding admins --clusterrole cluster-admin --group admins >/dev/null
start kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --use-service-account-credentials \
    --root-ca-file ca.crt --service-account-private-key-file accounts.key
start kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
start kubelet --config config/kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip 10.99.0.1
start kube-proxy --config config/kube-proxy.yaml
start coredns -conf config/Corefile
await kubectl wait node/node --for condition=Ready --timeout 5s
await kubectl get serviceaccount default
touch ready
"$@"
