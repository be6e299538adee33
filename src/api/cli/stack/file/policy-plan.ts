// Converts the policies of a stack file, whose names are relative to the stack, to those of the cluster, and back.
import { UsageError } from '../../../../base/errors.ts'
import { isAddressSelector, isFqdnSelector } from '../../../../cluster/policy/select.ts'
import type { PeerSelector, PolicyRule, PolicySpec, TaskSelector } from '../../../../cluster/policy/spec.ts'
import {
  ANY, ANY_STACK, parsePeer, parsePort, parseTarget, peerText, portText, targetText,
} from '../../../../cluster/policy/syntax.ts'
import { STACK_LABEL } from '../../../../cluster/services/spec/stack-label.ts'
import { ruleOf } from '../../policy/rules.ts'
import { IN_STACK_FILE, type StackPolicy } from './policy-shape.ts'

const OWN_STACK = '.'
/** Before a name that is not looked up in the file. */
const ABSOLUTE = '/'

type Kind = 'service' | 'network'

export type Scope = Readonly<{
  stack: string
  /** The name in the cluster of what the file defines under `key`. */
  nameOf(kind: Kind, key: string): string | undefined
}>

/** Whether the selector is limited to the stack unless it has a "stack" term. */
function isLocal({ labels, service }: TaskSelector, isTarget: boolean): boolean {
  return service === undefined && (isTarget || labels !== undefined)
}

function resolved(selector: TaskSelector, isTarget: boolean, scope: Scope): TaskSelector {
  const { stack = isLocal(selector, isTarget) ? OWN_STACK : ANY_STACK, ...result } = selector
  const name = stack === OWN_STACK ? scope.stack : stack.replace(ABSOLUTE, '')
  const isForeign = name !== scope.stack && name !== ANY_STACK
  for (const kind of ['service', 'network'] as const) {
    const key = selector[kind]
    if (key === OWN_STACK) throw new UsageError(`"${OWN_STACK}" is not a ${kind} name`)
    if (key === undefined) continue
    result[kind] = key.startsWith(ABSOLUTE) ? key.slice(1)
      : kind === 'service' && isForeign ? key : scope.nameOf(kind, key) ?? key
  }
  return name === ANY_STACK ? result : { ...result, stack: name }
}

/** @throws UsageError */
export function policySpecOf(key: string, policy: StackPolicy, scope: Scope): PolicySpec {
  const { audit = false, egress, labels, targets, ingress = egress === undefined ? [] : undefined } = policy
  if (targets === undefined) {
    throw new UsageError(`"targets" is required; specify a selector such as service=db, or "${ANY}" for all tasks of the stack`)
  }
  const rule = (peers: readonly string[], ports: readonly string[] = []): PolicyRule => ruleOf(
    peers.map(text => parsePeer(text, IN_STACK_FILE))
      .map(peer => peer === null || isAddressSelector(peer) || isFqdnSelector(peer) ? peer
        : resolved(peer, false, scope)),
    ports.map(parsePort))
  return {
    name: `${scope.stack}_${key}`, labels: { ...labels, [STACK_LABEL]: scope.stack }, audit,
    targets: targets.map(text => resolved(parseTarget(text, IN_STACK_FILE), true, scope)),
    ...ingress && { ingress: ingress.map(({ from, ports }) => rule(from, ports)) },
    ...egress && { egress: egress.map(({ ports, to }) => rule(to, ports)) },
  }
}

/** The names of the stack's own services and networks in the cluster. */
export type Owned = Readonly<Record<Kind, ReadonlySet<string>>> & Readonly<{ stack: string }>

function relative(selector: TaskSelector, isTarget: boolean, owned: Owned): TaskSelector {
  const { stack = isLocal(selector, isTarget) ? ANY_STACK : undefined, ...result } = selector
  const prefix = `${owned.stack}_`
  for (const kind of ['service', 'network'] as const) {
    const name = selector[kind]
    if (name === undefined) continue
    const key = name.slice(prefix.length)
    if (owned[kind].has(name) && name.startsWith(prefix) && /^[a-zA-Z0-9]/.test(key)) result[kind] = key
    else if (owned[kind].has(prefix + name)) result[kind] = ABSOLUTE + name
  }
  if (stack === undefined || (stack === owned.stack && isLocal(selector, isTarget))) return result
  return { ...result, stack: stack === owned.stack ? OWN_STACK : stack }
}

/** The inverse of policySpecOf(). */
export function stackPolicyOf({ audit, egress, ingress, labels, targets }: PolicySpec, owned: Owned): StackPolicy {
  const { [STACK_LABEL]: _, ...own } = labels
  const peersOf = (peers: readonly PeerSelector[]): string[] => peers.length === 0 ? [ANY]
    : peers.map(peer => peerText(isAddressSelector(peer) || isFqdnSelector(peer) ? peer : relative(peer, false, owned)))
  const portsOf = ({ ports }: PolicyRule): { ports?: string[] } => ports.length === 0 ? {} : { ports: ports.map(portText) }
  return {
    targets: targets.map(target => targetText(relative(target, true, owned))),
    ...audit && { audit }, ...Object.keys(own).length > 0 && { labels: own },
    ...ingress && { ingress: ingress.map(rule => ({ from: peersOf(rule.peers), ...portsOf(rule) })) },
    ...egress && { egress: egress.map(rule => ({ to: peersOf(rule.peers), ...portsOf(rule) })) },
  }
}
