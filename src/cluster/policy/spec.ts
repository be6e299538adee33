// A network policy, as the API accepts it and the cluster stores it. The semantics are those of Kubernetes
// NetworkPolicy: a task that no policy selects in a direction is unrestricted in it, and policies only add permissions.
import { z } from 'zod'
import { Prefix } from '../../base/ip.ts'

export const DIRECTIONS = ['ingress', 'egress'] as const
export type Direction = typeof DIRECTIONS[number]

export const POLICY_NAME_MAX = 63
/** NAMESPACE/NAME */
export const NETWORK_POLICY_NAME_MAX = 63 + 1 + 253
/** Of each list in a policy. */
export const POLICY_LIST_MAX = 1024

const name = z.string().min(1).max(63)
const cidr = z.string().refine(text => Prefix.tryParse(text) !== null, 'invalid CIDR')
const port = z.int().min(1).max(65_535)

const protocol = z.enum(['tcp', 'udp', 'sctp']).describe('"sctp" only in a Kubernetes NetworkPolicy')

const requirements = z.array(z.strictObject({
  key: z.string(),
  operator: z.enum(['In', 'NotIn', 'Exists', 'DoesNotExist']),
  values: z.array(z.string()).max(POLICY_LIST_MAX),
})).max(POLICY_LIST_MAX)

export const podPort = z.strictObject({ name, protocol, port })

const podSelector = z.strictObject({
  namespace: name.optional(),
  namespaceLabels: requirements,
  labels: requirements,
  port: podPort.optional().describe('The pod declares this port'),
}).describe('Only in a Kubernetes NetworkPolicy, and alone: matches the pods that meet every field')

export const taskSelector = z.strictObject({
  pods: podSelector.optional(),
  service: name.optional(),
  stack: name.optional(),
  labels: z.array(z.string().min(1)).max(POLICY_LIST_MAX).optional()
    .describe('KEY or KEY=VALUE, among the labels of the task and of its service'),
  network: name.optional().describe('The task is attached to this network. As a peer, also other senders in it'),
}).describe('Matches the tasks that meet every field; without fields, all tasks')

export const addressSelector = z.strictObject({
  cidr,
  except: z.array(cidr).max(POLICY_LIST_MAX).optional(),
}).describe('Matches the address of the peer as the selected task sees it, or that of the backend of a VIP')

export const fqdnSelector = z.strictObject({
  fqdn: z.string().describe('A domain name, or *.DOMAIN for all names below it'),
}).describe('Only in egress rules: matches the outside addresses to which the selected task has resolved the name')

export const peerSelector = z.union([addressSelector, fqdnSelector, taskSelector])

export const policyPort = z.union([
  z.strictObject({ protocol, first: port, last: port })
    .refine(({ first, last }) => first <= last, 'the first port is above the last'),
  z.strictObject({ protocol: z.literal('icmp').describe('ICMP and ICMPv6') }),
])

export const policyRule = z.strictObject({
  peers: z.array(peerSelector).max(POLICY_LIST_MAX).describe('Empty: any peer'),
  ports: z.array(policyPort).max(POLICY_LIST_MAX).describe('Destination ports. Empty: every protocol and port'),
  namedPorts: z.array(z.strictObject({ name, protocol })).max(POLICY_LIST_MAX).optional()
    .describe('Only in a Kubernetes NetworkPolicy: ports of the destination pod. With it, an empty `ports` adds none'),
})

const rules = z.array(policyRule).max(POLICY_LIST_MAX)

export const policySpec = z.strictObject({
  name: z.string().min(1).max(POLICY_NAME_MAX),
  labels: z.record(z.string(), z.string()).default({}),
  targets: z.array(taskSelector).min(1).max(POLICY_LIST_MAX).describe('The policy selects the tasks that match any'),
  ingress: rules.optional().describe('What the selected tasks accept. Empty: nothing. Absent: not restricted'),
  egress: rules.optional().describe('What the selected tasks may connect to. Empty: nothing. Absent: not restricted'),
  audit: z.boolean().default(false).describe('Report what would be denied, without dropping or allowing anything'),
})

/** Also fits a Kubernetes NetworkPolicy. */
export const shownPolicySpec = policySpec.extend({ name: z.string().min(1).max(NETWORK_POLICY_NAME_MAX) })

export type LabelRequirement = z.output<typeof requirements>[number]
export type PodPort = z.output<typeof podPort>
export type PodSelector = z.output<typeof podSelector>
export type TaskSelector = z.output<typeof taskSelector>
export type AddressSelector = z.output<typeof addressSelector>
export type FqdnSelector = z.output<typeof fqdnSelector>
export type PeerSelector = z.output<typeof peerSelector>
export type PolicyPort = z.output<typeof policyPort>
export type PolicyRule = z.output<typeof policyRule>
export type PolicySpec = z.output<typeof policySpec>
