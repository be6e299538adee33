// The options that specify the targets and rules of a policy: --to, --from, --port, --or and --egress.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import type { Direction, PeerSelector, PolicyPort, PolicyRule, TaskSelector } from '../../../cluster/policy/spec.ts'
import { ANY, parsePeer, parsePort, parseTarget, peerText, portText, targetText } from '../../../cluster/policy/syntax.ts'

export const FLAGS = {
  ingress: { targets: '--to', peers: '--from' },
  egress: { targets: '--from', peers: '--to' },
} as const

export type RuleOptions = Readonly<{
  direction: Direction
  targets: TaskSelector[]
  /** A part that was not specified is absent. */
  rules: Partial<PolicyRule>[]
}>

/** @param peers null is "any", also among `ports` */
export function ruleOf(peers: readonly (PeerSelector | null)[], ports: readonly (PolicyPort | null)[]): PolicyRule {
  const listOf = <T>(all: readonly (T | null)[]): T[] => all.includes(null) ? [] : all.filter(one => one !== null)
  return { peers: listOf(peers), ports: listOf(ports) }
}

export function completed({ peers = [], ports = [] }: Partial<PolicyRule>): PolicyRule {
  return { peers, ports }
}

/** @returns a function that parses the options, whose order matters because of --or */
export function addRuleOptions(command: Command): () => RuleOptions {
  const groups: { flag: string; text: string }[][] = [[]]
  command
    .option('--to <selector>', 'tasks that the policy selects; with --egress, peers that they may connect to (repeatable)')
    .option('--from <selector>', 'peers that may connect; with --egress, tasks that the policy selects (repeatable)')
    .option('-p, --port <port>', 'destination port, range or protocol to allow (repeatable)')
    .option('--or', 'end one rule of peers and ports, and start the next')
    .option('--egress', 'restrict outgoing instead of incoming connections')
    .on('option:or', () => groups.push([]))
  for (const name of ['to', 'from', 'port']) {
    command.on(`option:${name}`, (text: string) => groups.at(-1)!.push({ flag: `--${name}`, text }))
  }
  return () => {
    const direction = command.getOptionValue('egress') === true ? 'egress' : 'ingress'
    const flags = FLAGS[direction]
    const textsOf = (group: typeof groups[number], wanted: string): string[] =>
      group.filter(({ flag }) => flag === wanted).map(({ text }) => text)
    if (groups.slice(1).some(group => textsOf(group, flags.targets).length > 0)) {
      throw new UsageError(`${flags.targets} applies to all rules of a policy; specify it before the first --or`)
    }
    const rules = groups.map(group => {
      const [peers, ports] = [textsOf(group, flags.peers), textsOf(group, '--port')]
      const rule = ruleOf(peers.map(text => parsePeer(text, { isIngress: direction === 'ingress' })), ports.map(parsePort))
      if (groups.length > 1 && peers.length === 0) {
        throw new UsageError(`each rule before and after --or needs ${flags.peers}, which may be "${ANY}"`)
      }
      return { ...peers.length > 0 && { peers: rule.peers }, ...ports.length > 0 && { ports: rule.ports } }
    })
    return { direction, targets: textsOf(groups[0]!, flags.targets).map(text => targetOf(text, direction)),
      rules: rules.filter(rule => Object.keys(rule).length > 0) }
  }
}

function targetOf(text: string, direction: Direction): TaskSelector {
  if (direction === 'ingress' && /^(cidr|fqdn)=/.test(text)) {
    throw new UsageError(`--to "${text}": a policy selects tasks, not addresses; to restrict what tasks connect to, add --egress`)
  }
  return parseTarget(text)
}

/** The inverse of addRuleOptions(): the words for the target, and those of each rule. */
export function ruleWords(direction: Direction, target: TaskSelector, rules: readonly PolicyRule[]): string[][] {
  const flags = FLAGS[direction]
  return [
    [...direction === 'egress' ? ['--egress'] : [], flags.targets, targetText(target)],
    ...rules.map(({ peers, ports }, n) => [...n > 0 ? ['--or'] : [],
      ...(peers.length === 0 ? [ANY] : peers.map(peerText)).flatMap(text => [flags.peers, text]),
      ...ports.flatMap(port => ['--port', portText(port)])]),
  ]
}
