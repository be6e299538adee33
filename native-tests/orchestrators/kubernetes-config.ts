// The files and flags of a Kubernetes cluster in the lab. Nothing in them refers to anything outside it, and no lease
// or timeout expires on a machine that stalls.
export const HOME = '/run/k8s'
export const KUBECONFIG = `${HOME}/kubeconfig`
export const POD_SUBNET = '10.244.0.0/16'
export const POD_SUBNET6 = 'fd00:244::/64'
export const API_ADDRESS = '192.168.56.11'
export const API_PORT = 6443
export const API_SERVICE = '10.96.0.1'
export const CLUSTER_DNS = '10.96.0.10'
/** Holds only busybox. Its own command sleeps, so it is also the sandbox image. */
export const IMAGE = 'localhost/box:1'

export type ProxyMode = 'iptables' | 'nftables'

const SERVER = `https://${API_ADDRESS}:${API_PORT}`
export const ETCD = 'http://127.0.0.1:2379'
const CERTIFICATE = `${HOME}/api.crt`
const KEY = `${HOME}/api.key`

const CONTAINERD = `version = 2
root = "${HOME}/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.internal.v1.tracing",
  "io.containerd.tracing.processor.v1.otlp", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.zfs"]
[timeouts]
"io.containerd.timeout.shim.cleanup" = "2m"
"io.containerd.timeout.shim.load" = "2m"
"io.containerd.timeout.shim.shutdown" = "2m"
"io.containerd.timeout.task.state" = "2m"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${IMAGE}"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/opt/cni/bin"
`

export const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration',
  containerRuntimeEndpoint: 'unix:///run/containerd/containerd.sock', volumePluginDir: `${HOME}/volume-plugins`,
  tlsCertFile: CERTIFICATE, tlsPrivateKeyFile: KEY, clusterDNS: [CLUSTER_DNS], clusterDomain: 'cluster.local',
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }, authorization: { mode: 'AlwaysAllow' },
  // The machine's swap, disk, memory and cgroup controllers are not the node's to manage.
  cgroupsPerQOS: false, enforceNodeAllocatable: [], failSwapOn: false, protectKernelDefaults: true,
  localStorageCapacityIsolation: false, imageGCHighThresholdPercent: 100, evictionHard: { 'memory.available': '0%' },
  oomScoreAdj: 0, nodeLeaseDurationSeconds: 3600,
}

/** The files in HOME, besides the certificate and its key. All components use the administrator's `token`. */
export function configFiles(token: string): Record<string, string> {
  return {
    'containerd.toml': CONTAINERD,
    'kubelet.json': JSON.stringify(KUBELET),
    'tokens.csv': `${token},admin,admin,system:masters\n`,
    'kubeconfig': JSON.stringify({
      'apiVersion': 'v1', 'kind': 'Config', 'current-context': 'lab',
      'contexts': [{ name: 'lab', context: { cluster: 'lab', user: 'admin' } }],
      'clusters': [{ name: 'lab', cluster: { server: SERVER, 'certificate-authority': CERTIFICATE } }],
      'users': [{ name: 'admin', user: { token } }],
    }),
  }
}

export const CREATE_CERTIFICATE = `openssl ecparam -name prime256v1 -genkey -noout -out ${KEY}
  openssl req -x509 -key ${KEY} -days 2 -subj /CN=lab -out ${CERTIFICATE} \
    -addext subjectAltName=IP:${API_ADDRESS},IP:${API_SERVICE},DNS:kubernetes.default.svc`

const CLIENT = [`--kubeconfig=${KUBECONFIG}`, '--leader-elect=false', '--secure-port=0']

/** The control plane, which runs on node1. */
export const FLAGS = {
  'etcd': [`--data-dir=${HOME}/etcd`, `--listen-client-urls=${ETCD}`, `--advertise-client-urls=${ETCD}`],
  'kube-apiserver': [`--etcd-servers=${ETCD}`, `--advertise-address=${API_ADDRESS}`, '--authorization-mode=RBAC',
    '--service-cluster-ip-range=10.96.0.0/16,fd00:96::/112',
    `--tls-cert-file=${CERTIFICATE}`, `--tls-private-key-file=${KEY}`,
    `--token-auth-file=${HOME}/tokens.csv`, '--allow-privileged', '--kubelet-preferred-address-types=InternalIP',
    `--service-account-key-file=${KEY}`, `--service-account-signing-key-file=${KEY}`,
    `--service-account-issuer=${SERVER}`, '--enable-priority-and-fairness=false', '--kubelet-timeout=2m',
    '--endpoint-reconciler-type=master-count', '--feature-gates=SizeBasedListCostEstimate=false'],
  'kube-controller-manager': [...CLIENT, `--root-ca-file=${CERTIFICATE}`, '--kube-api-qps=200',
    '--controllers=daemonset,endpointslice,garbagecollector,namespace,nodelifecycle,root-ca-cert-publisher,serviceaccount',
    '--node-monitor-grace-period=1h', '--node-startup-grace-period=1h'],
  'kube-scheduler': CLIENT,
} as const

export const kubeletFlags = (addresses: readonly string[]): string[] => [`--config=${HOME}/kubelet.json`,
  `--kubeconfig=${KUBECONFIG}`, `--root-dir=${HOME}/kubelet`, `--node-ip=${addresses.join()}`,
  '--housekeeping-interval=1m']

/** The size of the connection table is a setting of the whole machine, so it is left alone. */
export const proxyFlags = (mode: ProxyMode): string[] =>
  [`--kubeconfig=${KUBECONFIG}`, `--proxy-mode=${mode}`, `--cluster-cidr=${POD_SUBNET},${POD_SUBNET6}`,
    '--conntrack-max-per-core=0']
