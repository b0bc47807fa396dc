#!/bin/bash
# A Kubernetes node with the real kubelet, containerd, kube-proxy and CoreDNS, for IPv4 and IPv6. The store of its API server is
# kubeadm's static pod with IMAGE. Runs COMMAND there, with KUBECONFIG set, and then ends all processes.
#
#   DIR=new-folder IMAGE=image.tar K8S_BIN=folder CNI_BIN=folder scripts/campaigns/real-node.sh COMMAND...
#
#   LAG             seconds for which DNS answers, ConfigMaps and Secrets may be out of date; default: 30
#   STORE_VERSION   the version of etcd for which kubeadm writes the static pod's flags; default: kubeadm's own
#
# Needs root, cgroup v1, and in PATH: nft, ip, jq, curl and the programs of scripts/install/kubelet.sh.
# The node has namespaces of its own and no route out. Its control groups are below the caller's. Logs stay in $DIR/log.
set -euo pipefail
: "${DIR:?}" "${IMAGE:?}" "${K8S_BIN:?}" "${CNI_BIN:?}" "${LAG:=30}" "${1:?a command}"
groups() { sed -n 's/^[1-9][0-9]*:\([^:]*\):/\1 /p' /proc/self/cgroup; }

if [ -z "${IS_IN_NODE:-}" ]; then
  [ -d /sys/fs/cgroup/memory ] || { echo "real-node: the node needs cgroup v1, which this machine does not have" >&2; exit 2; }
  mkdir "$DIR"
  DIR=$(realpath "$DIR") own=()
  trap 'sleep 2; for group in "${own[@]}"; do find "$group" -depth -type d -exec rmdir {} +; done' EXIT
  while read -r kind path; do
    group=/sys/fs/cgroup/${kind#name=}${path%/}/real-node-$$
    mkdir "$group" && own+=("$group")
    case $kind in
      cpuset) for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" >"$group/$file"; done ;;
    esac
  done < <(groups)
  (
    for group in "${own[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
    IS_IN_NODE=1 exec unshare --net --mount --pid --cgroup --uts --ipc --kill-child --mount-proc catatonit -- bash "$0" "$@"
  ) <&0 &
  trap 'kill -KILL $!' INT TERM
  wait $!
  exit
fi

export PATH=$K8S_BIN:$PATH KUBECONFIG=/etc/kubernetes/super-admin.conf HOME=$DIR
unset "${!http@}" "${!HTTP@}"
node=10.77.0.1 pki=/etc/kubernetes/pki
start() { "$@" >"/var/log/$1.log" 2>&1 & }
await() { for _ in {1..600}; do "$@" &>/dev/null && return; sleep 0.5; done; echo "real-node: timed out waiting for: $*" >&2; exit 2; }

# Files: whatever the programs write goes to DIR.
mkdir "$DIR"/{lib,log,etc,etc-work,tunables,pause}
mount -t tmpfs run /run
mount --bind "$DIR/lib" /var/lib
mount --bind "$DIR/log" /var/log
mount -t overlay etc -o "lowerdir=/etc,upperdir=$DIR/etc,workdir=$DIR/etc-work" /etc
mount --bind /dev/null /dev/kmsg
umount --recursive /sys/fs/cgroup
mount -t sysfs -o ro sys /sys
mount -t tmpfs cgroup /sys/fs/cgroup
while read -r kind _; do mount --mkdir -t cgroup -o "${kind/name=/none,name=}" cgroup "/sys/fs/cgroup/${kind#name=}"; done < <(groups)
# The machine's tunables are read-only here. The kubelet finds the values that it would set in plain files.
for folder in vm kernel fs; do mount --bind -o ro /proc/sys/$folder /proc/sys/$folder; done
for pair in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1,keys/root_max{keys=1000000,bytes=25000000}}; do
  echo "${pair#*=}" >"$DIR/tunables/${pair##*/}"
  mount --bind "$DIR/tunables/${pair##*/}" "/proc/sys/${pair%=*}"
done
mount --make-rshared / # only within this namespace, which began as private

# Network: one bridge, on which the default routes end.
hostname node
rm -f /etc/resolv.conf && echo "nameserver $node" >/etc/resolv.conf
ip link set lo up
ip link add pods address 02:00:00:00:00:01 up type bridge
ip address add $node/24 dev pods
ip address add fd77::1/64 dev pods nodad
ip route add default dev pods
ip -6 route add default dev pods
mkdir -p /etc/cni/net.d
cat >/etc/cni/net.d/00-pods.conf <<END
{ "cniVersion": "0.4.0", "name": "pods", "type": "bridge", "bridge": "pods", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "ranges": [[{ "subnet": "10.77.0.0/24" }], [{ "subnet": "fd77::/64" }]] } }
END

# The runtime, and a pause image made of catatonit.
cat >/etc/containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
cni.bin_dir = "$CNI_BIN"
END
start containerd --config /etc/containerd.toml
await ctr version
(
  cd "$DIR/pause"
  cp "$(command -v catatonit)" pause && tar cf layer.tar pause
  jq -n --arg id "sha256:$(sha256sum layer.tar | cut -c-64)" --arg cpu "$(kubeadm version -o json | jq -r '.clientVersion.platform[6:]')" \
    '{architecture: $cpu, os: "linux", config: {Entrypoint: ["/pause", "-P"]}, rootfs: {type: "layers", diff_ids: [$id]}}' >config.json
  echo '[{"Config": "config.json", "RepoTags": ["localhost/pause:1"], "Layers": ["layer.tar"]}]' >manifest.json
  tar c manifest.json config.json layer.tar | ctr --namespace k8s.io images import - >/dev/null
)
ctr --namespace k8s.io images import "$IMAGE" >/dev/null

cat >/etc/kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: { advertiseAddress: $node }
nodeRegistration: { criSocket: "unix:///run/containerd/containerd.sock" }
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version -o short)
encryptionAlgorithm: ECDSA-P256
etcd: { local: { imageTag: "${STORE_VERSION:-}" } }
END
for phase in "certs all" "kubeconfig super-admin" "etcd local"; do kubeadm init phase $phase --config /etc/kubeadm.yaml; done >/var/log/kubeadm.log
sed -i "s|image: .*|image: $(tar xOf "$IMAGE" manifest.json | jq -r '.[0].RepoTags[0]')|" /etc/kubernetes/manifests/etcd.yaml

cat >/etc/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
staticPodPath: /etc/kubernetes/manifests
volumePluginDir: /var/lib/kubelet/volume-plugins
authentication: { x509: { clientCAFile: $pki/ca.crt } }
authorization: { mode: AlwaysAllow }
clusterDomain: cluster.local
clusterDNS: [$node]
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
syncFrequency: ${LAG}s
failSwapOn: false
makeIPTablesUtilChains: false
imageGCHighThresholdPercent: 100
evictionHard: { nodefs.available: 0% }
END
start kubelet --config /etc/kubelet.yaml --kubeconfig $KUBECONFIG --node-ip $node,fd77::1
await curl --fail http://127.0.0.1:2381/readyz
start kube-apiserver --advertise-address $node --service-cluster-ip-range 10.96.0.0/24,fd96::/112 --authorization-mode RBAC \
  --etcd-servers https://127.0.0.1:2379 --etcd-cafile $pki/etcd/ca.crt \
  --etcd-certfile $pki/apiserver-etcd-client.crt --etcd-keyfile $pki/apiserver-etcd-client.key \
  --client-ca-file $pki/ca.crt --tls-cert-file $pki/apiserver.crt --tls-private-key-file $pki/apiserver.key \
  --kubelet-client-certificate $pki/apiserver-kubelet-client.crt --kubelet-client-key $pki/apiserver-kubelet-client.key \
  --kubelet-preferred-address-types InternalIP --service-account-issuer https://kubernetes.default.svc \
  --service-account-key-file $pki/sa.pub --service-account-signing-key-file $pki/sa.key
await kubectl get --raw /readyz
start kube-controller-manager --kubeconfig $KUBECONFIG --leader-elect=false --secure-port 0 --flex-volume-plugin-dir /var/lib/kubelet/volume-plugins
# The scheduler can miss that a pod's claim was bound, and by default looks at that pod again only after five minutes.
start kube-scheduler --kubeconfig $KUBECONFIG --leader-elect=false --secure-port 0 \
  --pod-max-in-unschedulable-pods-duration 10s
start kube-proxy --kubeconfig $KUBECONFIG --proxy-mode nftables --oom-score-adj 0 \
  --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
cat >/etc/Corefile <<END
. {
  bind $node
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig $KUBECONFIG
    ttl $LAG
  }
  cache $LAG
}
END
start coredns -conf /etc/Corefile

# Volumes without a class. Each is used once.
for i in {1..20}; do
  mkdir -p "/var/lib/volumes/$i"
  jq -n --arg i "$i" '{apiVersion: "v1", kind: "PersistentVolume", metadata: {name: "volume-\($i)"}, spec: {
    capacity: {storage: "10Gi"}, accessModes: ["ReadWriteOnce"], local: {path: "/var/lib/volumes/\($i)"},
    nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: "kubernetes.io/hostname", operator: "Exists"}]}]}}}}'
done | kubectl create --filename - >/dev/null
await kubectl wait node/node --for condition=Ready
await kubectl get serviceaccount default
"$@"
