// Applies random commands to every kind of local task, crashes the daemon after a random write, and compares all the
// places that show a task with each other and with a model of what the commands have done.
import { cpSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { isDeepStrictEqual } from 'node:util'
import type { ExecutionContext } from 'ava'
import { makeRandom, pick } from '../../base/prng.ts'
import { until } from '../../base/until.test-kit.ts'
import '../../daemon/fake-kernel/kernel.test-kit.ts'
import { replacements } from '../../daemon/fake-kernel/loader.test-kit.ts'
import { type FakeProcess, processes, startListeners } from '../../daemon/fake-kernel/processes.test-kit.ts'
import { phaseOf } from '../../daemon/store/task-phase.ts'
import { emptyLab } from '../cli/cli.test-kit.ts'
import { filters, dockerClient } from './docker.test-kit.ts'
import { serveDockerApi } from './server.ts'

const KINDS = ['container', 'always', 'always', 'on-failure', 'auto-remove', 'process', 'process-rm', 'namespace',
  'pod', 'address']
const VERBS = ['start', 'restart', 'stop', 'kill', 'pause', 'pause', 'unpause', 'exit 0', 'exit 3', 'rm',
  'rm -f', 'update no', 'update always', 'prune']
const TEXTS = { created: /^Created/, running: /^Up (?!.*Paused)/, paused: /^Up .*\(Paused\)/, restarting: /^Restarting/,
  exited: /^Exited/, removing: /^Removal/ }
/** The status that each event leads to, from those in which it may occur. */
const EFFECTS: Record<string, [from: string[], to: string]> = {
  create: [['absent'], 'down'],
  start: [['down'], 'running'],
  pause: [['running'], 'paused'],
  unpause: [['paused'], 'running'],
  die: [['running', 'paused', 'down'], 'down'],
  destroy: [['down'], 'absent'],
}
const coarse = (status = 'absent') => ['running', 'paused', 'absent'].includes(status) ? status : 'down'

// The names of pods' namespaces must outlive the daemon.
const netns = replacements.get('kernel/namespace/netns.ts') as { netnsInode(path: string): number | null }
const { netnsInode } = netns
const named = new Map<string, number | undefined>()
Object.assign(netns, {
  nameNetns: (name: string, path: string) => named.set(name, statSync(path, { throwIfNoEntry: false })?.ino),
  deleteNetns: (name: string) => named.delete(name),
  netnsInode: (path: string) => named.get(basename(path)) ?? netnsInode(path),
})

let onCommit: ((location: string) => void) | undefined
const { exec } = DatabaseSync.prototype
DatabaseSync.prototype.exec = function(sql) {
  exec.call(this, sql)
  if (sql === 'COMMIT') onCommit?.(this.location() ?? '')
}

/** Only one may run at a time. @returns the phases that were shown, or were on disk at a crash */
export async function exercisePhases(t: ExecutionContext, seed: number, steps: number): Promise<Set<string>> {
  const lab = await emptyLab(t)
  const { client, config, folder, log, run } = lab
  const random = makeRandom(seed)
  const one = <T>(all: readonly T[]): T => all[pick(random, all.length)]!
  const history: string[] = []
  const seen = new Set<string>()
  const socketPath = `${folder}/phases.sock`
  const docker = dockerClient(socketPath)
  let { control, engines } = lab
  let server = await serveDockerApi({ socketPath, access: 'full', control, log })
  t.teardown(() => server.close())
  /** By task ID, as the events since the daemon's start imply. */
  let told = new Map<string, string>()
  const faults: string[] = []
  const follow = () => {
    told = new Map(control.tasks.list().map(({ id, phase }) => [id, coarse(phase)]))
    control.events.subscribe(({ action, id, type }) => {
      if (type !== 'container' || !Object.hasOwn(EFFECTS, action)) return
      const [from, to] = EFFECTS[action]!
      if (!from.includes(told.get(id) ?? 'absent')) faults.push(`${action} of a task that is ${told.get(id)}`)
      told.set(id, to)
    })
  }
  follow()
  await client.createNetwork({ name: 'net' })
  await control.tasks.images.pull('app:1')

  const create = async (kind: string, name: string): Promise<unknown> => {
    const networks = [{ network: 'net' }]
    if (kind === 'address') return engines.hold('net', undefined, true)
    if (kind === 'pod') writeFileSync(`${folder}/${name}`, '')
    if (kind === 'pod') return client.runTask({ name, networks, netns: `${folder}/${name}` })
    if (kind === 'namespace') return client.runTask({ name, networks })
    if (kind.startsWith('process'))
      return client.runTask({ name, networks, command: ['app'], remove: kind !== 'process' })
    const Name = kind === 'always' || kind === 'on-failure' ? kind : 'no'
    return docker.post(`/containers/create?name=${name}`, { Image: 'app:1',
      HostConfig: { NetworkMode: 'net', AutoRemove: kind === 'auto-remove', RestartPolicy: { Name } } })
  }

  /** @returns the statuses that the task may have after an acknowledged command; null: any */
  const apply = async (verb: string, id: string, pid: number | null): Promise<string[] | null> => {
    const [word, argument] = verb.split(' ')
    if (word === 'exit') return processes.get(pid ?? 0)?.exit(Number(argument)) ?? null
    const { body, status } = word === 'rm' ? await docker.call('DELETE', `/containers/${id}?force=${argument ? 1 : 0}`)
      : word === 'prune' ? await docker.call('POST', '/containers/prune')
      : await docker.call('POST', `/containers/${id}/${word}`,
        word === 'update' ? { RestartPolicy: { Name: argument } } : undefined)
    t.true(status < 500, `${verb}: ${body?.message}`)
    if (status >= 300) return null
    const down = ['exited', 'created', 'absent']
    return { start: ['running'], restart: ['running'], unpause: ['running'], pause: ['paused'], rm: ['absent'],
      stop: down, kill: down }[word!] ?? null
  }

  /** No exit is unnoticed, and no restart or removal is due. */
  const settle = () =>
    until(
      () =>
        control.tasks.list().every(({ id, phase, pid, remove, startedAt }) =>
          pid !== null ? processes.has(pid) && (phase === 'running' || phase === 'paused')
            : phase === 'running' || (control.tasks.isFinished(id) && (phase === 'idle' || phase === 'exited')
              && !(remove && startedAt !== null))
        ),
      `the tasks to settle after ${history.slice(-3).join(', ')}`,
    )

  const words = async (...args: string[]) => (await run(...args)).stdout.split('\n').filter(Boolean)
  const compare = async (): Promise<Map<string, string>> => {
    const check = (actual: unknown, expected: unknown, what: string) => {
      if (!isDeepStrictEqual(actual, expected))
        t.deepEqual(actual, expected, `${what}, seed ${seed}: ${history.join(', ')}`)
    }
    const listed: { Id: string; State: keyof typeof TEXTS; Status: string }[] = await docker.get(
      '/containers/json?all=1',
    )
    const idsIn = (...statuses: string[]) =>
      listed.filter(({ State }) => statuses.includes(State)).map(({ Id }) => Id).sort()
    const ids = (all: { Id: string }[]) => all.map(({ Id }) => Id).sort()
    const rows = (await words('ps', '-a', '--no-trunc', '--format', '{{.ID}}|{{.State}}|{{.Status}}')).map(row =>
      row.split('|')
    )
    check(rows.map(([id, state]) => `${id} ${state}`).sort(), listed.map(({ Id, State }) => `${Id} ${State}`).sort(),
      'ps')
    for (const { Id, State, Status } of listed) {
      const { State: shown } = await docker.get(`/containers/${Id}/json`)
      const isUp = State === 'running' || State === 'paused'
      check([shown.Status, shown.Running, shown.Paused], [State, isUp, State === 'paused'], 'docker inspect')
      check([Status, rows.find(([id]) => id === Id)![2]!].map(text => TEXTS[State].test(text)), [true, true], Status)
      check(told.get(Id), coarse(State), 'events')
      const { endpoints, phase, pid } = control.tasks.view(Id)
      if (!isUp) check({ endpoints, pid }, { endpoints: [], pid: null }, 'what a task without a run holds')
      seen.add(phase!)
    }
    check([...told].filter(([, status]) => status !== 'absent').length, listed.length, 'tasks that the events know')
    check(faults, [], 'order of the events')
    if (listed.length > 0) {
      check(await words('inspect', '-f', '{{.State.Status}} {{.State.Running}}', ...listed.map(({ Id }) => Id)),
        listed.map(({ State }) => `${State} ${State === 'running' || State === 'paused'}`), 'inspect')
    }
    for (const status of ['created', 'running', 'paused', 'exited']) {
      check((await words('ps', '-q', '--no-trunc', '--filter', `status=${status}`)).sort(), idsIn(status),
        `ps ${status}`)
      check(ids(await docker.get(`/containers/json?${filters({ status: [status] })}`)), idsIn(status),
        `docker ps ${status}`)
    }
    check((await words('ps', '-q', '--no-trunc')).sort(), idsIn('running', 'paused'), 'ps without -a')
    check(ids(await docker.get('/containers/json')), idsIn('running', 'paused'), 'docker ps without -a')
    const counts = [idsIn('running'), idsIn('paused'), idsIn('created', 'exited')].map(all => all.length).join(' ')
    const info = await docker.get('/info')
    check(`${info.ContainersRunning} ${info.ContainersPaused} ${info.ContainersStopped}`, counts, 'docker info')
    check(await words('info', '-f', '{{.ContainersRunning}} {{.ContainersPaused}} {{.ContainersStopped}}'), [counts],
      'info')
    return new Map(listed.map(({ Id, State }) => [Id, State]))
  }

  const copy = `${folder}/crashed`
  let statuses = new Map<string, string>()
  for (let step = 0; step < steps; step += 1) {
    // The next daemon gets the disk as it was after this write, and none of the processes that started later.
    let writesLeft = pick(random, 2) === 0 ? one([1, 1, 2, 2, 3, 4, 5, 6]) : 0
    let hasCrashed = false
    const later = new Set<FakeProcess>()
    const onStart = (started: FakeProcess) => void (hasCrashed && later.add(started))
    startListeners.add(onStart)
    onCommit = location => {
      if (location !== `${config.paths.state}/state.db` || --writesLeft !== 0) return
      cpSync(config.paths.state, copy, { recursive: true })
      hasCrashed = true
      history.push('crash')
    }
    const tasks = control.tasks.list()
    // Containers have the most phases.
    const weighted = tasks.flatMap(task => task.image === null ? [task] : [task, task, task, task])
    const target = tasks.length < 2 || (tasks.length < 5 && pick(random, 3) === 0) ? undefined : one(weighted)
    const isDown = target?.pid === null && target.image !== null
    const verb = target === undefined ? one(KINDS) : isDown && pick(random, 2) === 0 ? 'start' : one(VERBS)
    history.push(`${verb} ${target?.name ?? `t${step}`}`)
    const allowed = target === undefined ? await create(verb, `t${step}`).then(() => null)
      : await apply(verb, target.id, target.pid)
    await settle()
    onCommit = undefined
    startListeners.delete(onStart)
    if (hasCrashed) {
      await server.close()
      ;({ control, engines } = await lab.restart(() => {
        for (const process of later) process.exit(137)
        rmSync(config.paths.state, { recursive: true })
        cpSync(copy, config.paths.state, { recursive: true })
        rmSync(copy, { recursive: true })
        const database = new DatabaseSync(`${config.paths.state}/state.db`)
        for (const { json } of database.prepare("SELECT json FROM records WHERE kind = 'tasks'").all()) {
          seen.add(phaseOf(JSON.parse(json as string)))
        }
        database.close()
      }))
      await control.tasks.recovered
      follow()
      server = await serveDockerApi({ socketPath, access: 'full', control, log })
      await settle()
    }
    const before = statuses
    statuses = await compare()
    const status = statuses.get(target?.id ?? '') ?? 'absent'
    t.true(hasCrashed || (allowed?.includes(status) ?? true), `${status}, seed ${seed}: ${history.join(', ')}`)
    for (const [id, was] of before) {
      if (id === target?.id || (verb === 'prune' && coarse(was) === 'down')) continue
      t.is(statuses.get(id), was, `another task has changed, seed ${seed}: ${history.join(', ')}`)
    }
  }
  return seen
}
