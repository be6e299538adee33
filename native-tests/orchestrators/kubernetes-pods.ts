// The pods and Services of the Kubernetes tests. Probes have long timeouts, so that a stalled machine fails none.
import type { Resource } from './kubernetes-api.ts'
import { CLUSTER_DNS, IMAGE } from './kubernetes-config.ts'
import { BIN } from './programs.ts'

/** Responds with "POD saw SOURCE", on port 80 for IPv4 and 86 for IPv6. */
export const PAGE = '/cgi-bin/who'
export const HOST_PORT = 8080

const SERVE = `mkdir -p /www/cgi-bin
  printf '#!/bin/sh\\necho; echo %s saw $REMOTE_ADDR\\n' "$HOSTNAME" >/www${PAGE}; chmod +x /www${PAGE}
  httpd -p '[::]:86' -h /www
  exec httpd -f -p 0.0.0.0:80 -h /www`

const named = (name: string) => ({ name, namespace: 'default', labels: { app: name } })
const probe = (port: number, path: string, more: object = {}) =>
  ({ httpGet: { port, path }, periodSeconds: 2, timeoutSeconds: 120, failureThreshold: 1000, ...more })

/** Without a command it sleeps. */
export function pod(name: string, nodeName: string, container: object = {}, spec: object = {}): Resource {
  return { apiVersion: 'v1', kind: 'Pod', metadata: named(name), spec: {
    nodeName, terminationGracePeriodSeconds: 0, automountServiceAccountToken: false, enableServiceLinks: false,
    dnsConfig: { options: [{ name: 'timeout', value: '30' }] },
    containers: [{ name: 'main', image: IMAGE, imagePullPolicy: 'Never', ...container }], ...spec,
  } }
}

export const server = (name: string, node: string, container: object = {}) =>
  pod(name, node, { command: ['sh', '-c', SERVE], readinessProbe: probe(80, PAGE), ...container })

const service = (name: string, spec: object): Resource =>
  ({ apiVersion: 'v1', kind: 'Service', metadata: named(name), spec: { selector: { app: name }, ...spec } })

export const CLUSTER_IPS = { a: '10.96.0.21', a2: '10.96.0.22', b: '10.96.0.23', dns: CLUSTER_DNS } as const
/** Of the Service "b". */
export const NODE_PORT = 30023
export const CLUSTER_IPS6 = { a: 'fd00:96::21', a2: 'fd00:96::22', b: 'fd00:96::23' } as const
export const NODE_PORT6 = 30063

const service6 = (app: keyof typeof CLUSTER_IPS6, nodePort?: number) => service(`${app}-ipv6`, {
  selector: { app }, ipFamilies: ['IPv6'], clusterIP: CLUSTER_IPS6[app], type: nodePort ? 'NodePort' : 'ClusterIP',
  ports: [{ port: 80, targetPort: 86, nodePort }],
})

/** CoreDNS runs from the machine's file, with the machine's C library. */
const DNS_MOUNTS = Object.entries({ '/programs': BIN, '/lib': '/usr/lib', '/lib64': '/lib64' })
const RBAC = 'rbac.authorization.k8s.io'
const DNS: Resource[] = [
  { apiVersion: `${RBAC}/v1`, kind: 'ClusterRole', metadata: { name: 'dns' }, rules: [{ verbs: ['list', 'watch'],
    apiGroups: ['', 'discovery.k8s.io'], resources: ['endpoints', 'endpointslices', 'namespaces', 'services'] }] },
  { apiVersion: `${RBAC}/v1`, kind: 'ClusterRoleBinding', metadata: { name: 'dns' },
    roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name: 'dns' },
    subjects: [{ kind: 'ServiceAccount', name: 'default', namespace: 'default' }] },
  pod('dns', 'node2', {
    command: ['sh', '-c', `printf '.:53 {\\n kubernetes cluster.local\\n ready\\n}\\n' >/Corefile
      exec /programs/coredns -conf /Corefile`],
    readinessProbe: probe(8181, '/ready'),
    volumeMounts: DNS_MOUNTS.map(([mountPath], n) => ({ name: `v${n}`, mountPath, readOnly: true })),
  }, {
    automountServiceAccountToken: true,
    volumes: DNS_MOUNTS.map(([, path], n) => ({ name: `v${n}`, hostPath: { path } })),
  }),
]

/** Services come first, so that CoreDNS knows them once it is ready. */
export const WORKLOAD: readonly Resource[] = [
  service('a', { clusterIP: CLUSTER_IPS.a, ports: [{ port: 80 }] }),
  service('a2', { clusterIP: CLUSTER_IPS.a2, ports: [{ port: 80 }] }),
  service('b', { clusterIP: CLUSTER_IPS.b, type: 'NodePort', ports: [{ port: 80, nodePort: NODE_PORT }] }),
  service('dns', { clusterIP: CLUSTER_IPS.dns, ports: [{ port: 53, protocol: 'UDP' }] }),
  service6('a'),
  service6('a2'),
  service6('b', NODE_PORT6),
  server('a', 'node1'),
  server('a2', 'node1'),
  server('b', 'node2', { ports: [{ containerPort: 80, hostPort: HOST_PORT }] }),
  // One failed liveness probe restarts it.
  server('probed', 'node2', { startupProbe: probe(80, PAGE),
    livenessProbe: probe(80, PAGE, { periodSeconds: 1, failureThreshold: 1 }) }),
  ...DNS,
]
