// The command tree. It names every command but loads only the requested one, so that startup stays fast. Each command
// is implemented in the directory of its noun.
import { Command, CommanderError } from 'commander'
import { addSocketOption } from './connect.ts'

type Load = () => Promise<{ define(command: Command): void }>
/** One command. A name that starts with "_" is for programs, and is hidden from the help. */
export type Row = readonly [words: string, summary: string, load: Load]

/** The code of the error with which `--version` ends parsing. */
export const VERSION_REQUESTED = 'tapmesh.version'

const GROUPS: readonly (readonly [word: string, summary: string])[] = [
  ['image', 'Manage images on this node'],
  ['network', 'Manage networks'],
  ['volume', 'Manage volumes on this node'],
  ['system', 'Manage disk space on this node'],
  ['vtep', 'Manage static VXLAN tunnel endpoints (VTEPs)'],
  ['cni', 'Manage the CNI plugin for Kubernetes and Nomad'],
  ['cluster', 'Inspect cluster state and rotate gossip keys'],
  ['node', 'Manage nodes'],
  ['service', 'Manage services'],
  ['stack', 'Manage stacks'],
  ['address', 'Manage floating addresses'],
  ['policy', 'Manage network policies'],
  ['secret', 'Manage secrets'],
  ['config', 'Manage configs'],
  ['dns', 'Inspect service discovery'],
  ['lb', 'Inspect the load balancer on this node'],
  ['fdb', 'Inspect the forwarding database (FDB)'],
  ['host', "Inspect this host's network configuration"],
  ['fault', 'Inject network faults toward other nodes'],
]

const COMMON: readonly Row[] = [
  ['run', 'Create and run a task on this node', () => import('./task/run.ts')],
  ['exec', 'Run a command in a running task', () => import('./task/exec.ts')],
  ['ps', 'List the tasks on this node', () => import('./task/ps.ts')],
  ['logs', 'Fetch the logs of a task', () => import('./task/logs.ts')],
  ['inspect', 'Display detailed information on tapmesh objects', () => import('./inspect.ts')],
  ['login', 'Log in to a registry', () => import('./image/login.ts')],
  ['logout', 'Log out from a registry', () => import('./image/login.ts')],
  ['info', 'Display node and cluster information', () => import('./host/info.ts')],
]

const MANAGEMENT: readonly Row[] = [
  ['image ls', 'List images', () => import('./image/ls.ts')],
  ['image pull', 'Download an image from a registry', () => import('./image/pull.ts')],
  ['image load', 'Load images from a tar archive or stdin', () => import('./image/load.ts')],
  ['image save', 'Save images to a tar archive or stdout', () => import('./image/save.ts')],
  ['image import', 'Create an image from a tar archive of a root file system', () => import('./image/import.ts')],
  ['image tag', 'Add a tag to an image', () => import('./image/tag.ts')],
  ['image history', 'Show the history of an image', () => import('./image/history.ts')],
  ['image rm', 'Remove one or more images', () => import('./image/rm.ts')],
  ['image prune', 'Remove unused images', () => import('./image/prune.ts')],
  ['network create', 'Create a network', () => import('./network/create.ts')],
  ['network ls', 'List networks', () => import('./network/ls.ts')],
  ['network inspect', 'Display detailed information on one or more networks', () => import('./network/inspect.ts')],
  ['network rm', 'Remove one or more networks', () => import('./network/rm.ts')],
  ['network connect', 'Connect a task to a network', () => import('./network/connect.ts')],
  ['network disconnect', 'Disconnect a task from a network', () => import('./network/disconnect.ts')],
  ['network expose', 'Give this host access to a network', () => import('./network/expose.ts')],
  ['network hide', "Remove this host's access to a network", () => import('./network/hide.ts')],
  ['network prune', 'Remove all unused networks', () => import('./network/prune.ts')],
  ['volume create', 'Create a volume', () => import('./volume/create.ts')],
  ['volume ls', 'List volumes', () => import('./volume/ls.ts')],
  ['volume inspect', 'Display detailed information on one or more volumes', () => import('./volume/inspect.ts')],
  ['volume rm', 'Remove one or more volumes and their data', () => import('./volume/rm.ts')],
  ['volume prune', 'Remove unused volumes', () => import('./volume/prune.ts')],
  ['volume export', 'Export a volume as a tar archive', () => import('./volume/export.ts')],
  ['volume import', 'Create a volume from a tar archive', () => import('./volume/import.ts')],
  ['system df', 'Show disk usage', () => import('./system/df.ts')],
  ['system prune', 'Remove stopped tasks and unused networks and images', () => import('./system/prune.ts')],
  ['vtep add', 'Add one or more static VTEPs', () => import('./vtep/add.ts')],
  ['vtep ls', 'List VTEPs', () => import('./vtep/ls.ts')],
  ['vtep rm', 'Remove a static VTEP', () => import('./vtep/rm.ts')],
  ['cni install', 'Install the CNI plugin and a pod network on this node', () => import('./cni/install.ts')],
  ['cni uninstall', 'Remove the CNI plugin from this node', () => import('./cni/uninstall.ts')],
]

const CLUSTER: readonly Row[] = [
  ['init', 'Initialize a cluster', () => import('./cluster/init.ts')],
  ['join', 'Join a cluster as a worker or manager', () => import('./cluster/join.ts')],
  ['join-token', 'Display or rotate a join token', () => import('./cluster/join-token.ts')],
  ['leave', 'Leave the cluster', () => import('./cluster/leave.ts')],
  ['backup', "Save this node's identity, cluster tables and secrets", () => import('./host/backup.ts')],
  ['restore', 'Restore this node from a backup', () => import('./host/restore.ts')],
  ['migrate', 'Move the services of a Docker Swarm to this cluster', () => import('./migrate/migrate.ts')],
  ['cluster tables', 'List the replicated tables, or the rows of one table', () => import('./cluster/tables.ts')],
  ['cluster watch', 'Stream membership and table changes', () => import('./cluster/watch.ts')],
  ['cluster rotate-keys', 'Rotate the gossip encryption key', () => import('./cluster/rotate-keys.ts')],
  ['cluster update', 'Set what the cluster does during a partition', () => import('./cluster/update.ts')],
  ['cluster feature-level', 'Display or hold the feature level', () => import('./cluster/feature-level.ts')],
  ['node ls', 'List the nodes in the cluster', () => import('./node/ls.ts')],
  ['node inspect', 'Display detailed information on one or more nodes', () => import('./node/inspect.ts')],
  ['node ps', 'List the service tasks on one or more nodes', () => import('./node/ps.ts')],
  ['node promote', 'Promote one or more nodes to manager', () => import('./node/promote.ts')],
  ['node demote', 'Demote one or more nodes from manager', () => import('./node/demote.ts')],
  ['node update', 'Update the availability, labels or role of a node', () => import('./node/update.ts')],
  ['node rm', 'Remove one or more nodes from the cluster', () => import('./node/rm.ts')],
  ['service create', 'Create a service', () => import('./service/create.ts')],
  ['service ls', 'List services', () => import('./service/ls.ts')],
  ['service ps', 'List the tasks of one or more services', () => import('./service/ps.ts')],
  ['service inspect', 'Display detailed information on one or more services', () => import('./service/inspect.ts')],
  ['service logs', 'Fetch the logs of a service or task', () => import('./service/logs.ts')],
  ['service scale', 'Scale one or more replicated services', () => import('./service/scale.ts')],
  ['service update', 'Update a service', () => import('./service/update.ts')],
  ['service rebalance', 'Spread the tasks of a service evenly across the nodes',
    () => import('./service/rebalance.ts')],
  ['service rollback', 'Revert the last change to a service', () => import('./service/rollback.ts')],
  ['service rm', 'Remove one or more services', () => import('./service/rm.ts')],
  ['stack deploy', 'Deploy a new stack or update an existing stack', () => import('./stack/deploy.ts')],
  ['stack ls', 'List stacks', () => import('./stack/ls.ts')],
  ['stack services', 'List the services in a stack', () => import('./stack/services.ts')],
  ['stack ps', 'List the tasks in a stack', () => import('./stack/ps.ts')],
  ['stack config', 'Print the merged and interpolated stack file', () => import('./stack/config.ts')],
  ['stack rm', 'Remove one or more stacks', () => import('./stack/rm.ts')],
  ['address create', 'Create a floating address', () => import('./address/create.ts')],
  ['address ls', 'List floating addresses', () => import('./address/ls.ts')],
  ['address inspect', 'Display detailed information on one or more floating addresses',
    () => import('./address/inspect.ts')],
  ['address update', 'Update a floating address', () => import('./address/update.ts')],
  ['address rm', 'Remove one or more floating addresses', () => import('./address/rm.ts')],
  ['policy create', 'Create a network policy', () => import('./policy/create.ts')],
  ['policy ls', 'List network policies', () => import('./policy/ls.ts')],
  ['policy inspect', 'Display detailed information on one or more policies', () => import('./policy/inspect.ts')],
  ['policy update', 'Update one or more policies', () => import('./policy/update.ts')],
  ['policy rm', 'Remove one or more policies', () => import('./policy/rm.ts')],
  ['policy connections', 'List the allowed, audited and denied connections', () => import('./policy/connections.ts')],
  ['policy suggest', 'Print policies that allow the recorded connections', () => import('./policy/suggest.ts')],
  ['secret create', 'Create a secret from a file or stdin', () => import('./secret/create.ts')],
  ['secret ls', 'List secrets', () => import('./secret/ls.ts')],
  ['secret inspect', 'Display the metadata of one or more secrets', () => import('./secret/inspect.ts')],
  ['secret rm', 'Remove one or more unused secrets', () => import('./secret/rm.ts')],
  ['config create', 'Create a config from a file or stdin', () => import('./secret/create.ts')],
  ['config ls', 'List configs', () => import('./secret/ls.ts')],
  ['config inspect', 'Display one or more configs and their content (managers only)',
    () => import('./secret/inspect.ts')],
  ['config rm', 'Remove one or more unused configs', () => import('./secret/rm.ts')],
]

const TASK: readonly Row[] = [
  ['attach', 'Attach stdin, stdout and stderr to a running task', () => import('./task/attach.ts')],
  ['stop', 'Stop one or more running tasks', () => import('./task/stop.ts')],
  ['kill', 'Send a signal to one or more running tasks', () => import('./task/kill.ts')],
  ['wait', 'Wait for tasks to stop, then print their exit codes', () => import('./task/wait.ts')],
  ['rm', 'Remove one or more tasks', () => import('./task/rm.ts')],
]

const DIAGNOSTIC: readonly Row[] = [
  ['status', "Display this node's networks, endpoints, VTEPs and counters", () => import('./host/status.ts')],
  ['doctor', 'Check for problems and suggest fixes', () => import('./host/doctor.ts')],
  ['report', 'Collect diagnostics for a bug report', () => import('./host/report.ts')],
  ['ping', 'Test connectivity to a node, service, task or overlay address', () => import('./host/ping.ts')],
  ['flows', 'List who connects to whom, and which connections fail', () => import('./host/flows.ts')],
  ['trace', 'Trace a packet across the nodes', () => import('./trace/trace.ts')],
  ['capture', 'Capture packets on the underlay or at each overlay hop', () => import('./host/capture.ts')],
  ['stats', 'Display the live resource usage of tasks', () => import('./task/stats.ts')],
  ['top', 'Display live traffic by link, service or task', () => import('./top/top.ts')],
  ['peers', 'List gossip peers and the state of their tunnels', () => import('./cluster/peers.ts')],
  ['ui', 'Serve the web UI', () => import('./host/ui.ts')],
  ['dns ls', 'List the names that tasks can resolve', () => import('./dns/ls.ts')],
  ['dns why', 'Explain how a name is resolved', () => import('./dns/why.ts')],
  ['lb ls', 'List virtual services and their backends in ipvsadm format', () => import('./lb/ls.ts')],
  ['lb rules', 'List the VIPs and published ports of each service', () => import('./lb/rules.ts')],
  ['lb flows', 'List load-balanced connections on this node', () => import('./lb/flows.ts')],
  ['fdb ls', 'List MAC addresses and their VTEPs', () => import('./host/fdb-ls.ts')],
  ['host plan', 'Display what tapmesh has configured on this host, and why', () => import('./host/plan.ts')],
  ['fault add', 'Inject loss, delay, duplication, reordering, a rate limit or a partition',
    () => import('./fault/add.ts')],
  ['fault ls', 'List injected faults and their packet counts', () => import('./fault/ls.ts')],
  ['fault rm', 'Remove one or more injected faults', () => import('./fault/rm.ts')],
]

const OTHER: readonly Row[] = [
  ['daemon', 'Run the tapmesh daemon', () => import('./host/daemon.ts')],
  ['whoami', 'Run a test web server that reports its hostname and addresses', () => import('./host/whoami.ts')],
  ['completion', 'Generate a shell completion script', () => import('./completion/completion.ts')],
]

/** The headings of `tapmesh --help`, in order. */
const SECTIONS: readonly (readonly [heading: string, rows: readonly Row[]])[] = [
  ['Common Commands:', COMMON],
  ['Management Commands:', MANAGEMENT],
  ['Cluster Commands:', CLUSTER],
  ['Task Commands:', TASK],
  ['Diagnostic Commands:', DIAGNOSTIC],
  ['Other Commands:', OTHER],
]

/** These commands do not call a daemon. All others get --socket. */
const WITHOUT_DAEMON = ['daemon', 'restore', 'whoami', 'completion', 'stack config', '__complete', '_plugin', '_kubernetes']

const FOOTER = `
When something is wrong, start with 'tapmesh doctor' on a manager. Then, if:
  a task fails or is pending    service ps, service logs
  connections fail              flows shows which ones, trace shows why
  a name does not resolve       dns why
  a node is unreachable         ping, peers
  something is slow             top for traffic, stats for CPU and memory
  you need details              status for counters, capture for packets
  you suspect a bug             report

Refer to an object by its name, its ID, or a unique prefix of its ID.
A task of a service is also SERVICE.SLOT, or SERVICE.NODE in a global service.
Run 'tapmesh COMMAND --help' for more information on a command.

Example:
  tapmesh network create mynet
  tapmesh run -d --name web --network mynet -- sleep 600
`

/** The program with all commands loaded, for tools that inspect it instead of running it. */
export function makeWholeProgram(): Promise<Command> {
  return loadProgram(() => true)
}

/** Enough to complete `words`: all commands are listed, but only those named there have their options and arguments. */
export function makeProgramFor(words: readonly string[]): Promise<Command> {
  return loadProgram(name => name.split(' ').every(word => words.includes(word)))
}

async function loadProgram(isNeeded: (name: string) => boolean): Promise<Command> {
  const loads: Promise<void>[] = []
  const program = makeProgram({ onDeclared: (define, name) => isNeeded(name) && loads.push(define()) })
  await Promise.all(loads)
  return program
}

type ProgramOptions = {
  /** Additional commands, besides those for users. */
  more?: readonly Row[]
  /** Called with the requested command, before it is loaded. */
  onAsked?(command: Command): void
  /** Called for each command with the function that loads and defines it. */
  onDeclared?(define: () => Promise<void>, name: string): void
}

export function makeProgram({ more = [], onAsked, onDeclared }: ProgramOptions): Command {
  const program = new Command('tapmesh')
    .description('A userspace VXLAN overlay network for Linux with Docker Swarm-style services.')
    .option('--version', 'print the version and the commit')
    // Commander's own option needs the text in advance, and finding the commit can run git.
    .on('option:version', () => { throw new CommanderError(0, VERSION_REQUESTED, '') })
    .helpOption('-h, --help', 'print this help')
    .helpCommand(false)
    .exitOverride()
    .configureOutput({ outputError: () => {} })
  const definers = new Map<Command, () => Promise<void>>()
  const prepare = async (_parent: Command, command: Command) => {
    onAsked?.(command)
    await definers.get(command)?.()
  }
  prepareParent(program, prepare)
  addSocketOption(program)
  program.addHelpText('after', FOOTER)
  const add = ([words, summary, load]: Row): void => {
    const [first = '', second] = words.split(' ')
    const parent = second === undefined ? program : groupOf(program, first, prepare)
    const command = parent.command(second ?? first, { hidden: first.startsWith('_') })
      .description(`${summary}.`).summary(summary)
    const define = async (): Promise<void> => {
      (await load()).define(command)
      if (!WITHOUT_DAEMON.includes(words)) addSocketOption(command)
    }
    definers.set(command, define)
    onDeclared?.(define, words)
  }
  for (const [heading, rows] of SECTIONS) {
    program.commandsGroup(heading)
    for (const row of rows) add(row)
  }
  for (const row of more) add(row)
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
