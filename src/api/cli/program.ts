// The tree of commands: names every command, and loads only the one that is asked for, so that a
// start stays fast. What each command does is in the folder of its noun.
import { readFileSync } from 'node:fs'
import { Command } from 'commander'
import { addSocketOption } from './connect.ts'

type Load = () => Promise<{ define(command: Command): void }>
/** One command; what begins with "_" is for programs and stands in no help. */
export type Row = readonly [words: string, summary: string, load: Load]

const GROUPS: readonly (readonly [word: string, summary: string])[] = [
  ['node', 'Manage the nodes of the cluster'],
  ['cluster', 'Look into the cluster, and renew its keys'],
  ['network', 'Manage overlay networks'],
  ['service', 'Manage services'],
  ['stack', 'Manage stacks of services'],
  ['secret', 'Manage secrets'],
  ['config', 'Manage configs'],
  ['volume', 'Manage the volumes of this node'],
  ['image', 'Manage the images of this node'],
  ['vtep', 'Manage the remote VTEPs that are named by hand'],
  ['fault', 'Spoil the way to other nodes on purpose, to see what that does'],
  ['fdb', 'Show where MAC addresses were learned'],
  ['lb', 'Show what this node balances'],
  ['dns', 'Show names, and how they are answered'],
]

const COMMANDS: readonly Row[] = [
  ['daemon', 'Run the daemon of this host', () => import('./host/daemon.ts')],
  ['init', 'Begin a cluster with this node', () => import('./cluster/init.ts')],
  ['join', 'Join a cluster', () => import('./cluster/join.ts')],
  ['join-token', 'Show or renew the token for new nodes',
    () => import('./cluster/join-token.ts')],
  ['leave', 'Leave the cluster', () => import('./cluster/leave.ts')],
  ['node ls', 'List nodes', () => import('./node/ls.ts')],
  ['node inspect', 'Show nodes in detail, as JSON', () => import('./node/inspect.ts')],
  ['node ps', 'List the tasks of services on nodes', () => import('./node/ps.ts')],
  ['node update', 'Change the availability or labels of a node',
    () => import('./node/update.ts')],
  ['node rm', 'Forget nodes', () => import('./node/rm.ts')],
  ['peers', 'Show the members of the mesh as this node sees them',
    () => import('./cluster/peers.ts')],
  ['ping', 'Measure the way to another node', () => import('./host/ping.ts')],
  ['cluster tables', 'Show what all nodes know together',
    () => import('./cluster/tables.ts')],
  ['cluster watch', 'Show changes of the cluster as they come',
    () => import('./cluster/watch.ts')],
  ['cluster rotate-keys', 'Give the gossip a new key',
    () => import('./cluster/rotate-keys.ts')],
  ['status', 'Show node, networks, endpoints, VTEPs and counters',
    () => import('./host/status.ts')],
  ['doctor', 'Look for what is wrong, and say what mends it',
    () => import('./host/doctor.ts')],
  ['report', 'Write down what a report of a fault needs', () => import('./host/report.ts')],
  ['top', 'Show what passes now, by link, service or task', () => import('./top/top.ts')],
  ['info', 'Show what this node is, and in which cluster', () => import('./host/info.ts')],
  ['ui', 'Show the cluster as a live page in the browser', () => import('./host/ui.ts')],
  ['network create', 'Create a network', () => import('./network/create.ts')],
  ['network ls', 'List networks', () => import('./network/ls.ts')],
  ['network inspect', 'Show networks in detail, as JSON',
    () => import('./network/inspect.ts')],
  ['network rm', 'Remove networks', () => import('./network/rm.ts')],
  ['network connect', 'Connect a task to a network',
    () => import('./network/connect.ts')],
  ['network disconnect', 'Disconnect a task from a network',
    () => import('./network/disconnect.ts')],
  ['network prune', 'Remove all networks that nobody uses',
    () => import('./network/prune.ts')],
  ['service create', 'Create a service', () => import('./service/create.ts')],
  ['service ls', 'List services', () => import('./service/ls.ts')],
  ['service ps', 'List the tasks of services', () => import('./service/ps.ts')],
  ['service inspect', 'Show services in detail, as JSON or in lines',
    () => import('./service/inspect.ts')],
  ['service logs', 'Show the output of a service', () => import('./service/logs.ts')],
  ['service scale', 'Change the number of tasks of services',
    () => import('./service/scale.ts')],
  ['service update', 'Change a service', () => import('./service/update.ts')],
  ['service rebalance', 'Spread the tasks of a service evenly over the nodes',
    () => import('./service/rebalance.ts')],
  ['service rollback', 'Undo the last update of a service',
    () => import('./service/rollback.ts')],
  ['service rm', 'Remove services', () => import('./service/rm.ts')],
  ['stack deploy', 'Make or change what stack files say', () => import('./stack/deploy.ts')],
  ['stack ls', 'List stacks', () => import('./stack/ls.ts')],
  ['stack services', 'List the services of a stack', () => import('./stack/services.ts')],
  ['stack ps', 'List the tasks of a stack', () => import('./stack/ps.ts')],
  ['stack config', 'Print what stack files say together', () => import('./stack/config.ts')],
  ['stack rm', 'Remove stacks', () => import('./stack/rm.ts')],
  ['secret create', 'Create a secret', () => import('./secret/create.ts')],
  ['secret ls', 'List secrets', () => import('./secret/ls.ts')],
  ['secret inspect', 'Show secrets in detail, without their content', () => import('./secret/inspect.ts')],
  ['secret rm', 'Remove secrets', () => import('./secret/rm.ts')],
  ['config create', 'Create a config', () => import('./secret/create.ts')],
  ['config ls', 'List configs', () => import('./secret/ls.ts')],
  ['config inspect', 'Show configs in detail, with their content', () => import('./secret/inspect.ts')],
  ['config rm', 'Remove configs', () => import('./secret/rm.ts')],
  ['volume create', 'Create a volume', () => import('./volume/create.ts')],
  ['volume ls', 'List volumes', () => import('./volume/ls.ts')],
  ['volume inspect', 'Show volumes in detail, as JSON', () => import('./volume/inspect.ts')],
  ['volume rm', 'Remove volumes with their files', () => import('./volume/rm.ts')],
  ['volume prune', 'Remove volumes that no task has', () => import('./volume/prune.ts')],
  ['image ls', 'List images', () => import('./image/ls.ts')],
  ['image pull', 'Pull an image', () => import('./image/pull.ts')],
  ['image load', 'Take images in from an archive', () => import('./image/load.ts')],
  ['image rm', 'Remove images', () => import('./image/rm.ts')],
  ['image prune', 'Remove images that no task has', () => import('./image/prune.ts')],
  ['login', 'Say to a registry who this node is', () => import('./image/login.ts')],
  ['logout', 'Forget what a registry was told', () => import('./image/login.ts')],
  ['vtep add', 'Name a remote VTEP', () => import('./vtep/add.ts')],
  ['vtep ls', 'List the named VTEPs', () => import('./vtep/ls.ts')],
  ['vtep rm', 'Forget a named VTEP', () => import('./vtep/rm.ts')],
  ['fault add', 'Lose, delay, double, reorder or limit what goes to other nodes, or cut it',
    () => import('./fault/add.ts')],
  ['fault ls', 'List faults, and what they did', () => import('./fault/ls.ts')],
  ['fault rm', 'End faults', () => import('./fault/rm.ts')],
  ['fdb ls', 'List learned MAC addresses', () => import('./host/fdb-ls.ts')],
  ['lb ls', 'List services and their backends, as ipvsadm does',
    () => import('./lb/ls.ts')],
  ['lb rules', 'List what is balanced by which service', () => import('./lb/rules.ts')],
  ['lb flows', 'List connections through virtual addresses',
    () => import('./lb/flows.ts')],
  ['dns ls', 'List the names that tasks can ask for', () => import('./dns/ls.ts')],
  ['dns why', 'Show how the answer to a name comes about', () => import('./dns/why.ts')],
  ['run', 'Run a command in a network namespace of its own', () => import('./task/run.ts')],
  ['attach', 'Be at the terminal of a task, or see what it writes', () => import('./task/attach.ts')],
  ['exec', 'Run a command beside a task, in its namespaces', () => import('./task/exec.ts')],
  ['ps', 'List tasks', () => import('./task/ps.ts')],
  ['stop', 'Stop tasks', () => import('./task/stop.ts')],
  ['kill', 'Send a signal to tasks', () => import('./task/kill.ts')],
  ['wait', 'Wait for tasks to end and print their exit codes', () => import('./task/wait.ts')],
  ['rm', 'Remove tasks', () => import('./task/rm.ts')],
  ['logs', 'Show the output of a task', () => import('./task/logs.ts')],
  ['inspect', 'Show tasks, networks, services or nodes in detail, as JSON',
    () => import('./inspect.ts')],
  ['capture', 'Show VXLAN packets of the underlay as they pass',
    () => import('./host/capture.ts')],
  ['trace', 'Follow a packet over the nodes: where did it go, and why?', () => import('./trace/trace.ts')],
  ['whoami', 'Run a small web server that tells who it is', () => import('./host/whoami.ts')],
  ['completion', 'Print what makes the Tab key work in a shell',
    () => import('./completion/completion.ts')],
]

/** The command line with all commands loaded, for whoever reads it and does not run it. */
export async function makeWholeProgram(): Promise<Command> {
  const loads: Promise<void>[] = []
  const program = makeProgram({ onDefined: (command, load) => {
    loads.push(load().then(loaded => loaded.define(command)))
  } })
  await Promise.all(loads)
  return program
}

type ProgramOptions = {
  /** Commands besides those for people. */
  more?: readonly Row[]
  /** Is told of the command that was named, before it is loaded. */
  onAsked?(command: Command): void
  /** Is told of each command, and what loads it. */
  onDefined?(command: Command, load: Load): void
}

export function makeProgram({ more = [], onAsked, onDefined }: ProgramOptions): Command {
  const { version } = JSON.parse(
    readFileSync(new URL('../../../package.json', import.meta.url), 'utf8')) as { version: string }
  const program = new Command('tapmesh')
    .description('A userspace overlay network for Linux: VXLAN between hosts, tasks in namespaces.')
    .version(`tapmesh ${version}`, '--version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .helpCommand(false)
    .exitOverride()
    .configureOutput({ outputError: () => {} })
  const loaders = new Map<Command, Load>()
  const prepare = async (_parent: Command, command: Command) => {
    onAsked?.(command)
    const load = loaders.get(command)
    if (load !== undefined) (await load()).define(command)
  }
  prepareParent(program, prepare)
  addSocketOption(program)
  program.addHelpText('after', "\nSee 'tapmesh COMMAND --help' for each command.\n\nExample:\n"
    + '  tapmesh network create mynet\n  tapmesh run -d --name web --network mynet -- sleep 600\n')
  for (const [words, summary, load] of [...COMMANDS, ...more]) {
    const [first = '', second] = words.split(' ')
    const parent = second === undefined ? program : groupOf(program, first, prepare)
    const command = parent.command(second ?? first, { hidden: first.startsWith('_') })
      .description(`${summary}.`).summary(summary)
    loaders.set(command, load)
    onDefined?.(command, load)
  }
  return program
}

type Prepare = (parent: Command, command: Command) => Promise<void>

function groupOf(program: Command, word: string, prepare: Prepare): Command {
  const known = program.commands.find(command => command.name() === word)
  if (known !== undefined) return known
  const summary = GROUPS.find(([group]) => group === word)?.[1] ?? ''
  const group = program.command(word).summary(summary).description(`${summary}.`).helpCommand(false)
  prepareParent(group, prepare)
  return group
}

/** Options after a command's name belong to the command: `run` passes its own on. */
function prepareParent(parent: Command, prepare: Prepare): void {
  parent.enablePositionalOptions().hook('preSubcommand', prepare)
}
