// A cluster of four hosts under faults. `!settle` ends all faults and waits for the cluster to recover. Between two of
// them, it keeps to the histories for which docs/explanation/guarantees.md promises that no change is lost.
import { randomInt } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { ConfigError, messageOf } from '../../base/errors.ts'
import type { Ended } from '../cli/cli.test-kit.ts'
import { journalOf } from './application.test-kit.ts'
import { type Change, Clients, OBJECTS } from './clients.test-kit.ts'
import { Cluster, type Outcome, PATIENCE_MS } from './cluster.test-kit.ts'
import { checkpoint, cutPower, damage, deleteFiles, forgetDisks, kill, syncTimesMs, tar, untar,
  writeBack } from './disk.test-kit.ts'
import type { Host } from './host.test-kit.ts'
import { cut, hasCuts, heal, loseLargeDatagrams, split } from './network.test-kit.ts'

export const VOLUME = 'pgdata'
const VOTERS_MIN = 3
/** Nodes whose clocks are all within this still accept each other's calls. */
const SKEW_MS_MAX = 25_000
/** How long the operator waits before forcing a new cluster. */
const FORCE_WAIT_MS = 40_000

/** What has happened since the cluster last settled. */
class Period {
  readonly startMs = performance.now()
  /** They have lost files, or were restored. */
  readonly forgetful = new Set<Host>()
  /** They have joined or left, or a command has tried to change their role or to remove them. */
  readonly changed = new Set<Host>()
  /** It leaves, or a command has tried to remove it. */
  removed: Host | undefined
  /** The fewest that there can be. */
  voters: number
  /** Without voters, only one manager gets commands. */
  writer: Host | undefined
  /** The writer has forced a new cluster, so commands on other hosts must have no effect. */
  isForced = false

  constructor(voters: number) {
    this.voters = voters
  }

  get hasVoters(): boolean {
    return this.voters >= VOTERS_MIN
  }
}

type Context = Readonly<
  { cluster: StateCluster; period: Period; host: Host; words: readonly string[]; args: readonly string[] }
>
type Action = readonly [isPossible: (context: Context) => boolean, run: (context: Context) => unknown]

const always = (): boolean => true
const isUp = ({ host }: Context): boolean => host.isUp && host.id !== ''
const isWrong = ({ skewMs }: Host): boolean => Math.abs(skewMs) > SKEW_MS_MAX
const mayWrite = (context: Context): boolean => {
  const { host, period } = context
  return isUp(context) && (period.hasVoters || period.isForced || (period.writer ?? host) === host)
}
/** Some node keeps all that the cluster had when it last settled. */
const mayForget = ({ cluster, host, period }: Context): boolean =>
  !host.isUp && host.id !== '' && period.hasVoters && cluster.intact.some(one => one !== host)
const mayRestore = (context: Context): boolean =>
  mayForget(context) && context.cluster.backups.get(context.args[0]!) === context.host.id
/** A certificate from a wrong clock is not valid, and a deposed manager must stay deposed. */
const mayChange = (context: Context, target: Host): boolean => {
  const { cluster, host, period } = context
  return mayWrite(context) && target.id !== '' && !cluster.hosts.some(isWrong)
    && (period.isForced ? host !== target && target === period.writer : cluster.intact.some(one => one !== target))
}
/** Deposed managers that remove the new one replace their keys, and so stay a cluster of their own. */
const mayRemove = (context: Context, target: Host): boolean =>
  mayChange(context, target) && context.cluster.members.length > 3 && context.period.changed.size === 0
  && !context.period.isForced && journalOf(target, VOLUME).length === 0
const targetOf = ({ cluster, words }: Context): Host => cluster.hostNamed(words.at(-1)!)

const command = ({ cluster, host, words }: Context): Promise<Ended> =>
  host.tapmesh(words.map(word => (word.endsWith('.tar.gz') ? cluster.pathOf(word) : word)))

const writing = (run: Action[1]): Action[1] => context => {
  if (!context.period.hasVoters) context.period.writer ??= context.host
  return run(context)
}

const forgetting = (run: Action[1]): Action[1] => async context => {
  context.period.forgetful.add(context.host)
  const result = await run(context)
  writeBack(context.host)
  return result
}

const backingUp = (run: Action[1]): Action[1] => context => {
  context.cluster.backups.set(context.args[0]!, context.host.id)
  return run(context)
}

async function changeNode(context: Context, target = targetOf(context)): Promise<unknown> {
  const { cluster, host, period, words } = context
  if (cluster.isDeposed(host)) return command(context)
  period.changed.add(target)
  if (words[0] === 'leave' || words[1] === 'rm') period.removed = target
  if (words[1] !== 'promote' && cluster.nodeOf(target)?.role === 'manager') period.voters -= 1
  if (!period.hasVoters) await cluster.clients.finish()
  return writing(command)(context)
}

/** OBJECT, and "&" if the next step does not wait for the response. */
const request = (kind: Change): Action => [mayWrite, writing(async ({ args: [object, background], cluster, host }) => {
  const response = cluster.clients.request(host, kind, object!, cluster.isDeposed(host))
  if (background === undefined) await response
})]

const crash = (end: (host: Host) => Promise<void>): Action => [isUp, ({ cluster, host }) => {
  cluster.clients.disconnect(host)
  return end(host)
}]

/** By the first words of a step. Other commands are changes on a manager. */
const ACTIONS: Readonly<Record<string, Action>> = {
  '!wait': [always, ({ args: [seconds] }) => delay(1000 * Number(seconds))],
  '!settle': [always, ({ cluster }) => cluster.settle()],
  '!create': request('create'),
  '!add': request('add'),
  '!remove': request('remove'),
  '!start': [({ host }) => !host.isUp, ({ cluster, host }) => cluster.start(host)],
  '!stop': [isUp, ({ host }) => host.stop()],
  '!kill': crash(kill),
  '!power-off': crash(cutPower),
  /** HOST: only the link to it fails. */
  '!cut': [always, context => cut(context.host.address, targetOf(context).address)],
  /** HOST…: the others on its side. */
  '!isolate': [always, ({ args, cluster, host }) => {
    const side = [host.name, ...args].map(name => cluster.hostNamed(name).address)
    split(side, cluster.hosts.map(({ address }) => address).filter(address => !side.includes(address)))
  }],
  '!heal': [hasCuts, heal],
  /** SECONDS */
  '!lose-gossip': [always, ({ args, host }) => loseLargeDatagrams(host.address, 1000 * Number(args[0]))],
  /** SECONDS */
  '!slow-disk': [always, ({ args, host }) => void syncTimesMs.set(host.config.paths.state, 1000 * Number(args[0]))],
  /** SECONDS */
  '!skew': [
    ({ args, cluster, period }) =>
      Math.abs(1000 * Number(args[0])) <= SKEW_MS_MAX
      || (period.hasVoters && period.changed.size === 0 && !cluster.hosts.some(isWrong)),
    ({ args, host }) => void (host.skewMs = 1000 * Number(args[0])),
  ],
  '!checkpoint': [isUp, ({ host }) => checkpoint(host)],
  /** FILE… */
  '!delete': [mayForget, forgetting(({ args, host }) => deleteFiles(host, args))],
  /** FILE PERCENT */
  '!damage': [mayForget, forgetting(({ args: [name, percent], host }) => damage(host, name!, Number(percent)))],
  'run': [isUp, command],
  'backup': [isUp, backingUp(command)],
  '!tar': [isUp, backingUp(({ args, cluster, host }) => tar(host, cluster.pathOf(args[0]!)))],
  'restore': [mayRestore, forgetting(command)],
  '!untar': [mayRestore, forgetting(({ args, cluster, host }) => untar(host, cluster.pathOf(args[0]!)))],
  // The side of the deposed managers cannot know that a service which they have removed still exists.
  'volume prune': [context => isUp(context) && !context.cluster.isDeposed(context.host), command],
  'system prune': [context => mayWrite(context) && !context.cluster.isDeposed(context.host), writing(command)],
  'node promote': [context => !context.period.isForced && mayChange(context, targetOf(context)), changeNode],
  'node demote': [context => mayChange(context, targetOf(context)), changeNode],
  'node rm': [context => mayRemove(context, targetOf(context)), changeNode],
  'leave': [context => mayRemove(context, context.host), context => changeNode(context, context.host)],
  /** ROLE */
  '!join': [
    ({ cluster: { hosts }, host, period }) =>
      host.id === '' && !hasCuts() && !period.isForced && period.forgetful.size === 0
      && hosts.every(one => one.isUp && !isWrong(one)),
    ({ args, cluster, host }) => cluster.join(host, args[0]!),
  ],
  '!force': [
    ({ cluster, host, period }) =>
      host.isUp && period.hasVoters && period.changed.size === 0 && cluster.intact.includes(host)
      && cluster.nodeOf(host)?.role === 'manager' && !cluster.hosts.some(isWrong),
    ({ cluster, host }) => cluster.force(host),
  ],
}

export class StateCluster extends Cluster {
  readonly clients = new Clients()
  /** The ID of the node that each archive is of. */
  readonly backups = new Map<string, string>()
  period = new Period(0)
  /** Why the cluster did not settle. */
  unsettled: string | null = null
  readonly #lines: string[] = []

  constructor(size = 4) {
    super(size)
  }

  get members(): Host[] {
    return this.hosts.filter(({ id }) => id !== '')
  }

  get intact(): Host[] {
    return this.members.filter(host => !this.period.forgetful.has(host) && !this.period.changed.has(host))
  }

  isDeposed(host: Host): boolean {
    return this.period.isForced && host !== this.period.writer
  }

  override async take(line: string): Promise<Outcome | null> {
    const { host, words } = this.parse(line)
    const [isPossible, run] = ACTIONS[words[0]!] ?? ACTIONS[words.slice(0, 2).join(' ')] ?? [mayWrite, writing(command)]
    const context = { cluster: this, period: this.period, host, words, args: words.slice(1) }
    if (!isPossible(context)) return null
    const before = this.view
    for (const one of this.hosts) one.isCurrent = false
    const { code = 0, stderr = '', stdout = '' } = await run(context) as Ended | undefined ?? {}
    const output = [stdout + stderr, ...this.#lines.splice(0), ...this.clients.lines.splice(0)].join('\n')
    return { host, words, code, output, before }
  }

  override async close(): Promise<void> {
    heal()
    await super.close()
    forgetDisks()
  }

  /** If the daemon refuses a damaged store, the operator follows its advice. */
  async start(host: Host): Promise<void> {
    try {
      await host.start()
    } catch (error) {
      if (!(error instanceof ConfigError && this.period.forgetful.has(host))) throw error
      this.#lines.push(error.message)
      deleteFiles(host, ['cluster.db', 'cluster.db-wal'])
      await host.start()
    }
  }

  async join(host: Host, role: string): Promise<Ended> {
    const manager = this.period.writer ?? this.members.find(one => this.nodeOf(one)?.role === 'manager')!
    if (!this.period.hasVoters) this.period.writer = manager
    this.period.changed.add(host)
    const token = await manager.tapmesh(['join-token', '-q', role])
    if (token.code !== 0) return token
    const ended = await host.tapmesh(['join', '--token', token.stdout.trim(), manager.address])
    host.id = (await host.client.cluster())?.nodeId ?? ''
    return ended
  }

  /** Repeats the command until the missing managers are down. */
  async force(host: Host): Promise<Ended> {
    await this.clients.finish()
    let ended!: Ended
    await this.eventually(async () => {
      ended = await host.tapmesh(['init', '--force-new-cluster'])
      return !/not down|stalled/.test(ended.stderr)
    }, FORCE_WAIT_MS)
    if (ended.code !== 0) return ended
    this.clients.mayLose(this.period.startMs, this.period.forgetful.has(host) ? undefined : host)
    Object.assign(this.period, { voters: 0, writer: host, isForced: true })
    return ended
  }

  async settle(): Promise<void> {
    heal()
    syncTimesMs.clear()
    for (const host of this.hosts.filter(isWrong)) host.skewMs = 0
    for (const host of this.hosts) if (!host.isUp) await this.start(host)
    await this.clients.finish()
    const hasRecovered = async (): Promise<boolean> =>
      (this.unsettled = await this.#recoveryFault().catch(messageOf)) === null
    // With two of at most four voters, the majority may have lost its votes.
    const mayBeLost = this.period.forgetful.size >= 2 && !this.period.isForced
    if (!await this.eventually(hasRecovered, mayBeLost ? FORCE_WAIT_MS : PATIENCE_MS) && mayBeLost) {
      for (const host of new Set([...this.intact, ...this.members])) {
        const { code, stderr } = await this.force(host)
        this.#lines.push(`${host.name} forces a new cluster: ${stderr}`)
        if (code === 0) break
      }
      await this.eventually(hasRecovered)
    }
    if (this.unsettled !== null) return
    for (const host of this.members) {
      host.isCurrent = true
      writeBack(host)
      await Promise.all(OBJECTS.map(object => this.clients.request(host, 'read', object)))
    }
    this.period = new Period((await this.members[0]!.client.cluster())!.voters?.length ?? 0)
  }

  /** Null once all nodes agree, before and after a change. */
  async #recoveryFault(): Promise<string | null> {
    const fault = await this.#disagreement()
    if (fault !== null) return fault
    const managers = this.members.filter(host => this.nodeOf(host)!.role === 'manager')
    const { isForced, writer } = this.period
    if (isForced && managers.map(({ name }) => name).join() !== writer!.name) {
      return `after a forced new cluster on ${writer!.name}, the managers are ${managers.map(({ name }) => name)}`
    }
    const manager = managers[randomInt(managers.length)]!
    await manager.client.updateNode(manager.name, { labelsAdd: { settled: String(performance.now()) } })
    await this.eventually(async () => await this.#disagreement() === null, FORCE_WAIT_MS)
    return this.#disagreement()
  }

  async #disagreement(): Promise<string | null> {
    const source = this.period.isForced ? this.period.writer! : this.intact[0]!
    this.view = { nodes: await source.client.nodes(), services: await source.client.services() }
    const { nodes } = this.view
    for (const host of this.members.filter(one => this.nodeOf(one) === undefined)) {
      if (host !== this.period.removed) return `${source.name} does not list ${host.name}`
      if (await host.client.cluster() !== null) await host.client.leaveCluster(true)
      host.id = ''
    }
    const waiting = nodes.find(({ pendingRole, status }) => status !== 'Ready' || pendingRole !== undefined)
    if (waiting !== undefined)
      return `${waiting.name} is ${waiting.status}, with the pending role ${waiting.pendingRole}`
    const managers = nodes.filter(({ role }) => role === 'manager').map(({ name }) => name).sort()
    const tables = await source.client.tables()
    for (const { client, name } of this.members) {
      const other = (await client.tables()).find(({ digest }, n) => digest !== tables[n]!.digest)
      if (other !== undefined) {
        const [own, theirs] = await Promise.all(
          [source.client, client].map(async one =>
            new Set((await one.table(other.table)).map(({ key, stamp }) => `${key} ${stamp}`))
          ),
        )
        return `the table ${other.table} differs between ${source.name} and ${name}: `
          + `${[...own!.difference(theirs!)].slice(0, 3)} against ${[...theirs!.difference(own!)].slice(0, 3)}`
      }
      const voters = (await client.cluster())!.voters?.toSorted().join() ?? ''
      if (voters !== (managers.length < VOTERS_MIN ? '' : managers.join())) {
        return `the managers are ${managers}, but ${name} has the voters "${voters}"`
      }
    }
    return null
  }
}
