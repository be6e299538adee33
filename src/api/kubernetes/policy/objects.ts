// The fields of Kubernetes objects that network policy reads. The API server has validated them.
export type Metadata = Readonly<{
  name: string
  namespace?: string
  uid: string
  resourceVersion: string
  generation?: number
  creationTimestamp: string
  labels?: Readonly<Record<string, string>>
  annotations?: Readonly<Record<string, string>>
  ownerReferences?: readonly Readonly<{ kind: string; name: string; controller?: boolean }>[]
  managedFields?: readonly Readonly<{ time?: string }>[]
}>

export type ApiObject = Readonly<{ metadata: Metadata }>

type Container = Readonly<{
  restartPolicy?: string
  ports?: readonly Readonly<{ name?: string; protocol?: string; containerPort: number }>[]
}>

export type Pod = ApiObject & Readonly<{
  spec: Readonly<
    { nodeName?: string; hostNetwork?: boolean; containers: readonly Container[];
      initContainers?: readonly Container[] }
  >
  status?: Readonly<{ podIPs?: readonly Readonly<{ ip: string }>[] }>
}>

export type LabelSelector = Readonly<{
  matchLabels?: Readonly<Record<string, string>>
  matchExpressions?: readonly Readonly<{ key: string; operator: string; values?: string[] }>[]
}>

export type Peer = Readonly<{
  podSelector?: LabelSelector
  namespaceSelector?: LabelSelector
  ipBlock?: Readonly<{ cidr: string; except?: readonly string[] }>
}>

export type Port = Readonly<{ protocol?: string; port?: number | string; endPort?: number }>

export type NetworkPolicy = ApiObject & Readonly<{
  spec: Readonly<{
    podSelector?: LabelSelector
    policyTypes?: readonly string[]
    ingress?: readonly Readonly<{ from?: readonly Peer[]; ports?: readonly Port[] }>[]
    egress?: readonly Readonly<{ to?: readonly Peer[]; ports?: readonly Port[] }>[]
  }>
}>

export function keyOf({ metadata: { name, namespace } }: ApiObject): string {
  return namespace === undefined ? name : `${namespace}/${name}`
}
