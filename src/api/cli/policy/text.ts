// Policies as text for people.
import { plural, printableLine } from '../../../base/text.ts'
import { portName } from '../../../cluster/policy/pods.ts'
import { type Direction, DIRECTIONS, type PolicyRule, type PolicySpec } from '../../../cluster/policy/spec.ts'
import { ANY, peerText, portText, targetText } from '../../../cluster/policy/syntax.ts'
import type { PolicyView } from '../../client.ts'

export const MODES = ['enforce', 'audit'] as const

export const modeOf = ({ audit }: PolicySpec): string => audit ? 'audit' : 'enforce'
export const targetsText = ({ targets }: PolicySpec): string => targets.map(targetText).join(' or ')

export function ruleText({ namedPorts = [], peers, ports }: PolicyRule): string {
  const all = [...ports.map(portText), ...namedPorts.map(portName)]
  return `${peers.map(peerText).join(' or ') || ANY}${all.length === 0 ? '' : ` on ${all.join(',')}`}`
}

/** Empty if the direction is not restricted. */
export function rulesText(spec: PolicySpec, direction: Direction): string {
  return spec[direction]?.length === 0 ? 'none' : spec[direction]?.map(ruleText).join('; ') ?? ''
}

export function policyPretty({ createdAt, id, name, services, spec, tasks, updatedAt, warnings }: PolicyView): string {
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : [`${title}:`, ...lines.map(line => ` ${line}`)]
  return [
    `ID:              ${id}`,
    `Name:            ${name}`,
    ...section('Labels', Object.entries(spec.labels).map(([key, value]) => `- ${key}${value === '' ? '' : `=${value}`}`)),
    `Mode:            ${modeOf(spec)}`,
    `Targets:         ${targetsText(spec)}`,
    `Selected:        ${plural(tasks, 'task')}${services.length === 0 ? '' : `; services: ${services.join(', ')}`}`,
    ...DIRECTIONS.flatMap(direction => {
      const [title, word] = direction === 'ingress' ? ['Ingress', 'from'] : ['Egress', 'to']
      const rules = spec[direction]
      return rules?.length ? section(title, rules.map((rule, n) => `${n + 1}. ${word} ${ruleText(rule)}`))
        : `${title}:`.padEnd(17) + (rules === undefined ? 'not restricted' : 'nothing allowed')
    }),
    `Created at:      ${createdAt}`,
    `Updated at:      ${updatedAt}`,
    ...section('Warnings', warnings.map(line => `- ${line}`)),
  ].map(printableLine).join('\n')
}
