// The network policy rows of the forwarding tables, as the control plane gives them to editor.ts.
import type { Prefix } from '../../base/ip.ts'

/** Part of the row of a port whose task is selected in at least one direction. */
export type GuardRow = Readonly<{
  /** 32 bits that identify the task in connection state and reports. They must be the same after a restart. */
  task: number
  /** The number of a rule set. 0: this direction is not restricted. A number without a rule set denies everything. */
  ingress: number
  egress: number
}>

/**
 * The rules of the policies that select a task in one direction. Policies only add permissions, so if any of them is
 * enforced, the audit policies cannot change a verdict and are left out.
 */
export type RuleSetRow = Readonly<{
  /** What no rule allows is reported, but passes. */
  isAudit: boolean
  /** The policy that is named when no rule matches. Policy numbers start at 1. */
  policy: number
  /** If several rules match, the lowest policy number is named. */
  rules: readonly RuleRow[]
}>

export type RuleRow = Readonly<{
  policy: number
  /** Empty: no peer. */
  peers: readonly RulePeer[]
  /** Empty: every protocol and port. */
  ports: readonly RulePort[]
}>

export type RulePeer =
  | Readonly<{ kind: 'any' }>
  /** The endpoints that list this number in their PeerRow. */
  | Readonly<{ kind: 'group'; group: number }>
  /** Every packet in the network with this row number. */
  | Readonly<{ kind: 'network'; network: number }>
  | Readonly<{ kind: 'cidr'; cidr: Prefix; except: readonly Prefix[] }>

export type RulePort = Readonly<{ protocol: 'tcp' | 'udp' | 'sctp'; first: number; last: number } | { protocol: 'icmp' }>

/** A local or remote endpoint. The row also covers its IPv6 addresses. */
export type PeerRow = Readonly<{
  /** The row number of the network. */
  network: number
  /** The IPv4 address of a port or a remote endpoint. */
  address: number
  /** Negative. It identifies the endpoint in reports. */
  number?: number
  /** One positive number for each selector that it matches. */
  groups: readonly number[]
}>
