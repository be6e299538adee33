// Where the tasks of a service may be: "node.labels.zone==b" and the like, as Docker writes them.
import { UsageError } from '../../../base/errors.ts'
import { IpAddress, Prefix } from '../../../base/ip.ts'
import { levelOf } from '../../features/level.ts'
import { hasCipher } from '../../features/node-labels.ts'
import type { NodeFact } from '../facts.ts'
import type { ServiceTemplate } from '../rows.ts'

type Constraint = Readonly<{
  /** "hostname", "id", "ip", "role", or "labels." and the name of a label */
  of: string
  isEqual: boolean
  value: string
}>

const SHAPE = /^\s*node\.(hostname|id|ip|role|labels\.[\w./-]+)\s*(==|!=)\s*(\S(?:.*\S)?)\s*$/
const HINT = 'use node.hostname==NAME, node.id==ID, node.ip==ADDRESS[/BITS], node.role==manager, '
  + 'node.platform.os==linux, node.platform.arch==x86_64 or node.labels.KEY==VALUE, with == or !='

/**
 * The spelling that nodes of every release understand. Docker ignores the case of the attribute and the role, and has
 * engine labels; here a node has one set of labels, which includes its platform.
 */
export function storedConstraint(text: string): string {
  return text.replace(/^\s*(?:node\.role\b.*|node\.\w+|engine\.labels(?=\.))/is,
    start => start.toLowerCase().replace('engine.', 'node.'))
    .replace(/^(\s*node\.)(platform\.(?:os|arch))(?=[\s=!])/i,
      (_, node, of) => `${node}labels.tapmesh.${of.toLowerCase()}`)
}

/** The spelling that users know. */
export function shownConstraint(stored: string): string {
  return stored.replace(/(?<=^\s*node\.)labels\.tapmesh\.(?=platform\.(?:os|arch)[\s=!])/, '')
}

/** @throws UsageError that says how one is written */
export function parseConstraint(text: string): Constraint {
  const found = read(text)
  if (found === null) {
    throw new UsageError(`invalid constraint "${text}"; ${HINT}`, { text })
  }
  return found
}

/** Whether a node may run tasks of this template. */
export function fits(task: ServiceTemplate, node: NodeFact): boolean {
  return lackOf(task, node) === null && meetsAll(task.constraints, node)
}

/** What a node lacks to run tasks of this template, whatever their constraints. */
export function lackOf({ identity }: ServiceTemplate, node: NodeFact): string | null {
  if (identity === undefined) return null
  if (levelOf(node) < identity.level) return `feature level below ${identity.level}`
  return identity.needsCipher === true && !hasCipher(node.labels) ? 'no cipher for encrypted networks' : null
}

/** One that cannot be understood is met by no node. */
export function meetsAll(constraints: readonly string[], node: NodeFact): boolean {
  return constraints.every(text => {
    const constraint = read(text)
    if (constraint === null) return false
    // As Docker does it: without regard to case, and a label that is not there is empty.
    const isSame = constraint.of === 'ip' ? hasAddress(node, constraint.value)
      : valueOf(constraint.of, node).toLowerCase() === constraint.value.toLowerCase()
    return isSame === constraint.isEqual
  })
}

export function unmetBy(constraints: readonly string[], node: NodeFact): string[] {
  return constraints.filter(text => !meetsAll([text], node))
}

/** Whether a constraint is about the name or the ID of a node, which its certificate fixes. */
export function namesNode(text: string): boolean {
  return ['hostname', 'id'].includes(read(text)?.of ?? '')
}

export const namesAddress = (text: string): boolean => read(text)?.of === 'ip'

export function isSameConstraint(one: string, other: string): boolean {
  const [a, b] = [read(one), read(other)]
  return a?.of === b?.of && a?.isEqual === b?.isEqual && a?.value.toLowerCase() === b?.value.toLowerCase()
}

function read(text: string): Constraint | null {
  const [, of, operator, value] = SHAPE.exec(text) ?? []
  if (of === undefined || value === undefined) return null
  const isRole = of !== 'role' || value === 'manager' || value === 'worker'
  const isIp = of !== 'ip' || (IpAddress.tryParse(value) ?? Prefix.tryParse(value)) !== null
  return isRole && isIp ? { of, isEqual: operator === '==', value } : null
}

/** @param value an address or a CIDR */
function hasAddress({ address = '' }: NodeFact, value: string): boolean {
  const own = IpAddress.tryParse(address)
  return own !== null && (Prefix.tryParse(value)?.contains(own) ?? IpAddress.tryParse(value)!.equals(own))
}

function valueOf(of: string, node: NodeFact): string {
  switch (of) {
    case 'hostname': return node.name
    case 'id': return node.id
    case 'role': return node.role
    default: return node.labels[of.slice('labels.'.length)] ?? ''
  }
}
