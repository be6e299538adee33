// The requests that the agent makes to the Kubernetes API server for its Secret and about nodes.
import { readFileSync } from 'node:fs'
import { z } from 'zod'
import { messageOf, TapmeshError } from '../../base/errors.ts'

const { request } = process.getBuiltinModule('node:https') // see node-http.ts

export const REQUEST_TIMEOUT_MS = 30_000
export const RESPONSE_BYTES_MAX = 128 << 20
const SECRET = 'tapmesh'
const POD_SELECTOR = 'app.kubernetes.io/name=tapmesh'
const CONFLICT = 409

const memberShape = z.object({ name: z.string(), address: z.string() })
const recordShape = z.object({
  id: z.string(),
  /** The worker token. 0.1.0 stores the manager token. */
  token: z.string(),
  /** The managers, including those about to be promoted. */
  members: z.array(memberShape),
  /** The names of all members that are or were Kubernetes nodes. Absent in 0.1.0. */
  nodes: z.array(z.string()).optional(),
})
const secretShape = z.object({
  metadata: z.object({ resourceVersion: z.string() }),
  data: z.object({ cluster: z.string().optional() }).nullish(),
})
const podsShape = z.object({ items: z.array(z.object({ spec: z.object({ nodeName: z.string().optional() }) })) })
const nodeShape = z.object({
  metadata: z.object({
    name: z.string(), creationTimestamp: z.string(), deletionTimestamp: z.string().optional(),
    labels: z.record(z.string(), z.string()).default({}),
  }),
  spec: z.object({ unschedulable: z.boolean().optional() }),
  status: z.object({
    addresses: z.array(z.object({ address: z.string() })).default([]),
    conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]),
  }),
})
const nodesShape = z.object({ items: z.array(nodeShape) })

export type KubernetesNode = Readonly<{
  name: string
  addresses: readonly string[]
  createdMs: number
  zone: string | undefined
  isControlPlane: boolean
  /** Not cordoned, not being deleted, and its kubelet reports. It need not be ready, which depends on tapmesh. */
  isInService: boolean
}>

/** The tapmesh cluster that all nodes must be in. */
export type ClusterRecord = z.output<typeof recordShape>

export type Kubernetes = Readonly<{
  /** `record` is null until a node has published its cluster. */
  read(): Promise<{ record: ClusterRecord | null; version: string }>
  /** @returns false if the Secret has changed since `version` was read */
  write(record: ClusterRecord | null, version: string): Promise<boolean>
  /** The nodes that have a pod of the DaemonSet, running or not. */
  nodeNames(): Promise<string[]>
  nodes(): Promise<KubernetesNode[]>
  /** Some cloud providers set this condition on new nodes, and no pods are scheduled there until it is cleared. */
  clearNetworkUnavailable(name: string): Promise<void>
}>

export type ApiServer = Readonly<{
  host: string
  port: number
  /** The directory with the service account's `token`, `ca.crt` and `namespace`. */
  account: string
}>

export class KubernetesError extends TapmeshError {
  constructor(message: string, status?: number) {
    super('TM_KUBERNETES', message, { status })
  }
}

export function connectKubernetes(server: ApiServer, signal: AbortSignal): Kubernetes {
  return {
    read: async () => parseSecret(await call(server, signal, `secrets/${SECRET}`)),
    async write(record, version) {
      const cluster = record && Buffer.from(JSON.stringify(record)).toString('base64')
      try {
        await call(server, signal, `secrets/${SECRET}`, { metadata: { resourceVersion: version }, data: { cluster } })
        return true
      } catch (error) {
        if (error instanceof KubernetesError && error.facts['status'] === CONFLICT) return false
        throw error
      }
    },
    async nodeNames() {
      const text = await call(server, signal, `pods?labelSelector=${encodeURIComponent(POD_SELECTOR)}`)
      return parse(podsShape, text).items.flatMap(({ spec }) => spec.nodeName ?? [])
    },
    nodes: async () => parseNodes(await call(server, signal, '/nodes')),
    async clearNetworkUnavailable(name) {
      const type = 'NetworkUnavailable'
      const { conditions } = parse(nodeShape, await call(server, signal, `/nodes/${name}`)).status
      if (!conditions.some(condition => condition.type === type && condition.status !== 'False')) return
      const now = new Date().toISOString()
      await call(server, signal, `/nodes/${name}/status`, { status: { conditions: [{ type, status: 'False',
        reason: 'TapmeshIsUp', message: 'tapmesh is running on this node', lastHeartbeatTime: now,
        lastTransitionTime: now }] } })
    },
  }
}

export function parseNodes(response: string): KubernetesNode[] {
  return parse(nodesShape, response).items.map(({ metadata, spec, status }) => ({
    name: metadata.name,
    addresses: status.addresses.map(({ address }) => address),
    createdMs: Date.parse(metadata.creationTimestamp),
    zone: metadata.labels['topology.kubernetes.io/zone'],
    isControlPlane: 'node-role.kubernetes.io/control-plane' in metadata.labels,
    isInService: spec.unschedulable !== true && metadata.deletionTimestamp === undefined
      && status.conditions.some(condition => condition.type === 'Ready' && condition.status !== 'Unknown'),
  }))
}

export function parseSecret(response: string): { record: ClusterRecord | null; version: string } {
  const { data, metadata } = parse(secretShape, response)
  const text = Buffer.from(data?.cluster ?? '', 'base64').toString()
  const record = text === '' ? null : parse(recordShape, text, `the key "cluster" of Secret ${SECRET}`,
    'delete the Secret and apply the manifest again')
  return { record, version: metadata.resourceVersion }
}

/** The parser's own messages would quote the text, which contains the join token. */
function parse<T>(shape: z.ZodType<T>, text: string, what = 'the response',
  fix = 'check KUBERNETES_SERVICE_HOST'): T {
  try {
    return shape.parse(JSON.parse(text))
  } catch {
    throw new KubernetesError(`Kubernetes API: ${what} is not valid; ${fix}`)
  }
}

/** A GET, or a strategic merge patch. @param resource in the agent's namespace, unless it starts with a slash */
async function call({ account, host, port }: ApiServer, signal: AbortSignal, resource: string, patch?: object,
): Promise<string> {
  // The kubelet replaces the token before it expires.
  const read = (name: string): string => readFileSync(`${account}/${name}`, 'utf8').trim()
  const method = patch === undefined ? 'GET' : 'PATCH'
  const timeout = AbortSignal.timeout(REQUEST_TIMEOUT_MS)
  const { status, text } = await new Promise<{ status: number; text: string }>((resolve, reject) => {
    const scope = resource.startsWith('/') ? '' : `/namespaces/${read('namespace')}/`
    const sent = request({
      host, port, method, path: `/api/v1${scope}${resource}`, ca: read('ca.crt'), agent: false,
      headers: { authorization: `Bearer ${read('token')}`, 'content-type': 'application/strategic-merge-patch+json' },
      signal: AbortSignal.any([signal, timeout]),
    }, response => {
      const parts: Buffer[] = []
      let lengthBytes = 0
      response.on('error', reject).on('data', (part: Buffer) => {
        lengthBytes += part.length
        if (lengthBytes <= RESPONSE_BYTES_MAX) parts.push(part)
        else sent.destroy(new Error(`the response exceeds ${RESPONSE_BYTES_MAX} bytes`))
      }).on('end', () => resolve({ status: response.statusCode ?? 0, text: Buffer.concat(parts).toString() }))
    })
    sent.on('error', reject).end(patch && JSON.stringify(patch))
  }).catch((error: unknown) => {
    throw new KubernetesError(`cannot reach the Kubernetes API server at ${host}:${port}: `
      + `${timeout.aborted ? 'timed out' : messageOf(error)}; check that kube-proxy runs on this node, or set `
      + 'KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT in the DaemonSet')
  })
  if (status === 200) return text
  if (status === 404 && resource.startsWith('/nodes/')) {
    throw new KubernetesError('this node was deleted from Kubernetes; restart its kubelet to register it again', status)
  }
  throw new KubernetesError(`Kubernetes API: ${method} ${resource} failed with status ${status}`
    + (status === 403 || status === 404 ? '; apply the manifest again to restore its roles and Secret' : ''), status)
}
