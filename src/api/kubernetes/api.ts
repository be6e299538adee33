// The requests that the agent makes to the Kubernetes API server for its Secret and about nodes.
import { z } from 'zod'
import { type ApiServer, KubernetesError, type Query, send, statusOf } from './http-client.ts'
import { type Page, pagesOf, type RetryParts } from './retries.ts'

const SECRET = 'tapmesh'
const POD_SELECTOR = 'app.kubernetes.io/name=tapmesh'
const NODES = '/api/v1/nodes'
const FIX = 'apply the manifest again to restore its roles and Secret'
const NOT_FOUND = 404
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
const podShape = z.object({ spec: z.object({ nodeName: z.string().optional() }) })
const nodeShape = z.object({
  metadata: z.object({
    name: z.string(),
    creationTimestamp: z.string(),
    deletionTimestamp: z.string().optional(),
    labels: z.record(z.string(), z.string()).default({}),
  }),
  spec: z.object({ unschedulable: z.boolean().optional(), podCIDRs: z.array(z.string()).default([]) }),
  status: z.object({
    addresses: z.array(z.object({ address: z.string() })).default([]),
    conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]),
  }),
})
const pageShape = <T>(item: z.ZodType<T>): z.ZodType<Page<T>> =>
  z.object({ items: z.array(item).nullable(),
    metadata: z.object({ resourceVersion: z.string(), continue: z.string().optional() }) })
const podsShape = pageShape(podShape)
const nodesShape = pageShape(nodeShape.transform(toNode))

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
  hasNode(name: string): Promise<boolean>
  /** The node's share of the cluster CIDR. Empty if the controller manager allocates none. */
  podCidrs(name: string): Promise<string[]>
  /** Some cloud providers set this condition on new nodes, and no pods are scheduled there until it is cleared. */
  clearNetworkUnavailable(name: string): Promise<void>
}>

export function connectKubernetes(server: ApiServer, parts: RetryParts): Kubernetes {
  async function call(path: string, options: { query?: Query; patch?: object } = {}): Promise<string> {
    let body = ''
    for await (const text of send(server, { ...options, path, signal: parts.signal, fix: FIX })) body = text
    return body
  }
  /** @returns null if the request fails with `status` */
  const unless = (status: number, response: Promise<string>): Promise<string | null> =>
    response.catch((error: unknown) => statusOf(error) === status ? null : Promise.reject(error))
  async function list<T>(path: string, parsePage: (response: string) => Page<T>, filter: Query = {}): Promise<T[]> {
    const pages = pagesOf(parts, async query => parsePage(await call(path, { query: { ...filter, ...query } })))
    let all: T[] = []
    for await (const { items } of pages) all = all.concat(items ?? [])
    return all
  }
  return {
    read: async () => parseSecret(await call(`secrets/${SECRET}`)),
    async write(record, version) {
      const cluster = record && Buffer.from(JSON.stringify(record)).toString('base64')
      const patch = { metadata: { resourceVersion: version }, data: { cluster } }
      return await unless(CONFLICT, call(`secrets/${SECRET}`, { patch })) !== null
    },
    async nodeNames() {
      const pods = await list('pods', response => parse(podsShape, response), { labelSelector: POD_SELECTOR })
      return pods.flatMap(({ spec }) => spec.nodeName ?? [])
    },
    nodes: () => list(NODES, parseNodes),
    hasNode: async name => await unless(NOT_FOUND, call(`${NODES}/${name}`)) !== null,
    async podCidrs(name) {
      const node = await unless(NOT_FOUND, call(`${NODES}/${name}`))
      return node === null ? [] : parse(nodeShape, node).spec.podCIDRs
    },
    async clearNetworkUnavailable(name) {
      const type = 'NetworkUnavailable'
      const node = await unless(NOT_FOUND, call(`${NODES}/${name}`))
      if (node === null) {
        throw new KubernetesError('this node was deleted from Kubernetes; restart its kubelet to register it again',
          { status: NOT_FOUND })
      }
      const { conditions } = parse(nodeShape, node).status
      if (!conditions.some(condition => condition.type === type && condition.status !== 'False')) return
      const now = new Date().toISOString()
      await call(`${NODES}/${name}/status`, {
        patch: {
          status: {
            conditions: [{ type, status: 'False', reason: 'TapmeshIsUp', message: 'tapmesh is running on this node',
              lastHeartbeatTime: now, lastTransitionTime: now }],
          },
        },
      })
    },
  }
}

export const parseNodes = (response: string): Page<KubernetesNode> => parse(nodesShape, response)

function toNode({ metadata, spec, status }: z.output<typeof nodeShape>): KubernetesNode {
  return {
    name: metadata.name,
    addresses: status.addresses.map(({ address }) => address),
    createdMs: Date.parse(metadata.creationTimestamp),
    zone: metadata.labels['topology.kubernetes.io/zone'],
    isControlPlane: 'node-role.kubernetes.io/control-plane' in metadata.labels,
    isInService: spec.unschedulable !== true && metadata.deletionTimestamp === undefined
      && status.conditions.some(condition => condition.type === 'Ready' && condition.status !== 'Unknown'),
  }
}

export function parseSecret(response: string): { record: ClusterRecord | null; version: string } {
  const { data, metadata } = parse(secretShape, response)
  const text = Buffer.from(data?.cluster ?? '', 'base64').toString()
  const record = text === '' ? null : parse(recordShape, text, `the key "cluster" of Secret ${SECRET}`,
    'delete the Secret and apply the manifest again')
  return { record, version: metadata.resourceVersion }
}

/** The parser's own messages would quote the text, which may contain the join token or a pod's secrets. */
export function parse<T>(shape: z.ZodType<T>, text: string, what = 'the response',
  fix = 'check KUBERNETES_SERVICE_HOST'): T {
  try {
    return shape.parse(JSON.parse(text))
  } catch {
    throw new KubernetesError(`Kubernetes API: ${what} is not valid; ${fix}`)
  }
}
