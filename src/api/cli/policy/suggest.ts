// tapmesh policy suggest: prints the policies that allow the recorded connections, and how to enforce them.
import { type Command, Option } from 'commander'
import { ConflictError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { lossNotes } from '../../../cluster/policy/loss-note.ts'
import { isNetworkPolicy } from '../../../cluster/policy/pods.ts'
import { serviceIdentity } from '../../../cluster/policy/select.ts'
import type { PolicySpec } from '../../../cluster/policy/spec.ts'
import { applies, type Observed, type ObservedTask, PUBLIC_ADDRESSES_MAX, suggest } from '../../../cluster/policy/suggest.ts'
import { STACK_LABEL } from '../../../cluster/services/spec/stack-label.ts'
import {
  type ConnectionsView, type ConnectionView, DEFAULT_SOCKET_PATH, type PartyView, type ServiceView,
} from '../../client.ts'
import { clientOf, socketPathOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { addHelpSection } from '../help.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { addSinceOption } from './connections.ts'
import { suggestNetworkPolicies } from './suggest-kubernetes.ts'
import { asCommands, asStackFile } from './suggestion-text.ts'

type Loss = NonNullable<ConnectionsView['nodes'][number]['losses']>[number]

type Options = {
  audit?: boolean
  denied?: boolean
  force?: boolean
  format: 'commands' | 'yaml' | 'kubernetes'
  since?: number
  stack?: string
}

export function define(command: Command): void {
  command
    .description('Print the policies that allow the connections recorded so far and nothing else, one for each service '
      + 'and direction. This changes nothing. Nodes record only the connections of tasks that a policy selects.')
    .argument('[policy...]', 'only for the tasks that these policies select (default: all)')
    .addOption(new Option('--format <format>',
      'print shell commands, the x-tapmesh-policy section of a stack file, or NetworkPolicy objects for pods')
      .choices(['commands', 'yaml', 'kubernetes']).default('commands'))
    .option('--stack <name>', 'only for the tasks of this stack; yaml needs it if there are several')
  addSinceOption(command)
  command
    .option('--denied', 'also allow the connections that enforced policies deny')
    .option('--audit', 'enforce nothing yet, to test the rules in audit mode')
    .addOption(new Option('--force', 'enforce even if records are missing or a connection gets no rule').conflicts('audit'))
    .action((names: string[], options: Options) => (options.format === 'kubernetes' ? runForPods : run)(command, names, options))
  addHelpSection(command, 'From audit to enforcement', `
1. tapmesh policy create shop --to stack=shop --audit
   For outgoing connections, add a policy with --egress --from stack=shop.
2. Use the application, including rare tasks such as backups.
3. tapmesh policy suggest > rules.sh
4. Review the file: it also allows any unwanted connection that was recorded.
5. sh rules.sh

The commands create the policies in audit mode. The last one enforces them,
and then the audit policies, so that everything else is denied. Running them
again changes nothing, and a later suggestion extends the same policies. If
the records are incomplete, nothing is enforced without --force.

The YAML has all policies of the stack. Pass it to \`tapmesh stack deploy\` as a
second -c file, or replace the section in the stack file with it.

For Kubernetes, record a namespace with a policy that has
--to label=io.kubernetes.pod.namespace=NAME --audit, and pass the output of
--format kubernetes to \`kubectl apply\`, which enforces it at once.

Standalone tasks are selected by their labels, and outside peers by the name
that the task resolved, or else by address.
A peer that has only an address in a subnet of tapmesh gets no rule, because
another task may get that address; it is reported instead.
More than ${PUBLIC_ADDRESSES_MAX} public addresses on one port become "every public address".`)
  addExample(command, 'tapmesh policy suggest', 'tapmesh policy suggest --since 24h shop | sh',
    'tapmesh policy suggest --stack shop --format yaml > policy.yml')
}

async function run(command: Command, names: readonly string[], options: Options): Promise<void> {
  const client = clientOf(command)
  const [views, named, serviceViews, networks, recorded] = await Promise.all([client.policies(),
    Promise.all(names.map(name => client.policy(name))), client.services(), client.networks(),
    client.connections({ withinMs: options.since })])
  const policies = views.map(({ spec }) => spec)
  const chosen = names.length === 0 ? policies : named.map(({ spec }) => spec)
  const services = new Map(serviceViews.map(service => [service.name, identityOf(service)]))
  const ofTasks = recorded.connections.filter(({ policies: selecting }) => !selecting.some(isNetworkPolicy))
  const hasPods = recorded.connections.some(({ target }) => target.pod !== undefined)
  if (hasPods) complain('for Kubernetes pods, use --format kubernetes')
  const seen = ofTasks.flatMap(connection => observedOf(connection, services) ?? [])
    .filter(one => names.length === 0 || chosen.some(policy => applies(policy, one)))
  const stack = options.stack ?? (options.format === 'yaml' ? onlyStack(seen) : undefined)
  const isInStack = (task: ObservedTask | undefined): boolean => stack === undefined || task?.labels[STACK_LABEL] === stack
  const members = [...services.values()].filter(isInStack)
  if (stack !== undefined && members.length === 0) throw new NotFoundError(`nothing found in stack: ${stack}`, { stack })
  const isConfined = ({ labels, targets }: PolicySpec): boolean => stack === undefined || labels[STACK_LABEL] === stack
    || targets.every(target => target.stack === stack || isInStack(services.get(target.service ?? '')))
  const connections = seen.filter(({ target }) => isInStack(target))
  const { gaps, ...suggestion } = suggest({
    connections, policies, services: members, allowDenied: options.denied === true,
    candidates: chosen.filter(policy => policy.audit && isConfined(policy)),
    subnets: networks.flatMap(({ subnet, subnet6 }) => [subnet, subnet6 ?? []].flat()),
    closedNetworks: networks.filter(({ defaultDeny }) => defaultDeny === true).map(({ name }) => name),
  })
  const auditedSince = views.filter(({ name }) => suggestion.enforce.includes(name)).map(({ createdAt }) => createdAt).sort()[0]
  for (const { node, since } of recorded.nodes.filter(one => auditedSince !== undefined && one.since > auditedSince)) {
    suggestion.notes.push(`the daemon of ${node} started during the audit, and has records only since ${since}`)
  }
  const isRelevant = ({ direction, policies: selecting, target: party }: Loss): boolean => {
    const target = party && taskOf(party, null, services)
    if (target === null || direction === null) {
      return selecting === null || chosen.some(({ name }) => selecting.includes(name))
    }
    return isInStack(target)
      && chosen.some(policy => selecting?.includes(policy.name) === true || applies(policy, { direction, target }))
  }
  const problems = [...missingRecords(recorded, isRelevant), ...gaps]
  const isHeld = problems.length > 0 && options.force !== true && options.audit !== true && suggestion.enforce.length > 0
  const enforce = isHeld || options.audit === true ? [] : suggestion.enforce
  for (const line of problems) complain(line)
  if (isHeld) complain('the rules may be incomplete, so the output enforces nothing; to enforce them anyway, add --force')
  if (connections.length === 0 && !hasPods) {
    complain('no connections were recorded; select the tasks with `tapmesh policy create NAME --to SELECTOR --audit`, '
      + 'then use the application')
  } else if (connections.length > 0 && suggestion.policies.length + problems.length === 0) {
    complain('no new rules are needed')
  }
  if (options.format === 'yaml') {
    const owned = { stack: stack!, service: new Set(members.map(({ name }) => name)),
      network: new Set(networks.filter(({ labels }) => labels[STACK_LABEL] === stack).map(({ name }) => name)) }
    return print(asStackFile({ ...suggestion, enforce },
      policies.filter(one => isConfined(one) && (one.labels[STACK_LABEL] ?? stack) === stack), owned))
  }
  const socket = socketPathOf(command)
  const isImplied = socket === (process.env['TAPMESH_SOCKET'] || DEFAULT_SOCKET_PATH)
  print(asCommands({ ...suggestion, enforce }, ['tapmesh', ...isImplied ? [] : ['--socket', socket]]))
}

async function runForPods(command: Command, names: readonly string[], options: Options): Promise<void> {
  if (options.audit === true || options.stack !== undefined) {
    throw new UsageError('a NetworkPolicy has neither an audit mode nor a stack; omit --audit and --stack')
  }
  const client = clientOf(command)
  const [views, named, recorded] = await Promise.all([client.policies(),
    Promise.all(names.map(name => client.policy(name))), client.connections({ withinMs: options.since })])
  const isChosen = ({ policies }: Pick<Loss, 'policies'>): boolean =>
    names.length === 0 || policies === null || named.some(({ name }) => policies.includes(name))
  const connections = recorded.connections.filter(one => one.target.pod !== undefined && isChosen(one))
  const missing = missingRecords(recorded, isChosen)
  const { problems, yaml } = suggestNetworkPolicies(connections, views.map(({ spec }) => spec), options)
  for (const line of [...missing, ...problems]) complain(line)
  if (connections.length === 0) {
    complain('no connections of pods were recorded; run `tapmesh policy create NAME --audit '
      + '--to label=io.kubernetes.pod.namespace=NAMESPACE`, then use the application')
  } else if (missing.length > 0 && options.force !== true) {
    throw new ConflictError('the records are incomplete, so the policies might deny needed connections; to print them '
      + 'anyway, add --force')
  } else if (yaml !== '') print(yaml)
  else if (problems.length === 0) complain('no new rules are needed')
}

function identityOf({ name, networks, spec }: ServiceView): ObservedTask {
  return { name, ...serviceIdentity(spec, new Map(networks.map(network => [network.id, network]))) }
}

/** The notes of the daemon, without the losses that concern other tasks. */
function missingRecords({ nodes, notes }: ConnectionsView, isRelevant: (loss: Loss) => boolean): string[] {
  const replaced = lossNotes(nodes)
  return [...notes.filter(note => !replaced.includes(note)), ...lossNotes(nodes.map(({ losses, lost, node }) =>
    ({ node, lost: losses?.filter(isRelevant).reduce((sum, { count }) => sum + count, 0) ?? lost })))]
}

function taskOf({ labels, service, stack, task }: PartyView, network: string | null,
  services: ReadonlyMap<string, ObservedTask>): ObservedTask | null {
  const name = service ?? task
  return name === null ? null : services.get(service ?? '') ?? { name, service,
    labels: { ...labels, ...stack !== null && { [STACK_LABEL]: stack } }, networks: network === null ? [] : [network] }
}

/** @returns null if the target is not a task */
function observedOf(connection: ConnectionView, services: ReadonlyMap<string, ObservedTask>): Observed | null {
  const { direction, isInternalAddress, network, peer, port, protocol, verdict } = connection
  const target = taskOf(connection.target, network, services)
  return target && { direction, network, port, protocol, verdict, target,
    peer: { task: taskOf(peer, network, services), address: peer.address, isInternal: isInternalAddress,
      dnsName: peer.dnsName } }
}

function onlyStack(connections: readonly Observed[]): string {
  const stacks = [...new Set(connections.flatMap(({ target }) => target.labels[STACK_LABEL] ?? []))].sort()
  if (stacks.length === 1) return stacks[0]!
  throw new UsageError(`--format yaml needs --stack: connections were recorded for ${stacks.join(', ') || 'no stack'}`)
}
