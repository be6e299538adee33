// Turns the store's change notifications into events.
import { isDeepStrictEqual } from 'node:util'
import type { Watcher } from '../../../base/watched-map.ts'
import { CONTENT_KINDS } from '../../../cluster/secrets/limits.ts'
import type { NodeFact, ServiceFact } from '../../../cluster/services/facts.ts'
import type { Needs } from '../../network/parts.ts'
import type { Tasks } from '../../runtime/tasks/tasks.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { TaskRecord } from '../../store/state.ts'
import { hasEnded, phaseOf } from '../../store/task-phase.ts'
import { type Change, EventLog } from './event-log.ts'

type Parts = Needs<'clock' | 'state'> & Readonly<{ tasks: Pick<Tasks, 'health' | 'onSignal' | 'images' | 'volumes'> }>
type Attributes = Change['attributes']

export function recordEvents({ clock, state, tasks }: Parts): EventLog {
  const events = new EventLog(clock)
  watchChanges(state.tasks, (_, after, before) => {
    if (after === undefined) return events.addContainer(before!, 'destroy')
    if (before === undefined) events.addContainer(after, 'create')
    // An address that another engine holds is running from the beginning.
    if (before === undefined && phaseOf(after) === 'running') events.addContainer(after, 'start')
    if (after.container && before !== undefined && after.name !== before.name) {
      events.addContainer(after, 'rename', { oldName: `/${before.name}` })
    }
  })
  state.tasks.onAction = (task, [action, attributes]) => events.addContainer(task, action, attributes)
  tasks.onSignal = (task, signal) => events.addContainer(task, 'kill', { signal: String(signal) })
  tasks.health.onStatus = (id, status) => {
    const task = state.tasks.get(id)
    if (task !== undefined) events.addContainer(task, `health_status: ${status}`)
  }
  watchChanges(state.networks, (id, after, before) => {
    if (after !== undefined && before !== undefined) return
    const { bridge, name, scope } = (after ?? before)!
    const action = after !== undefined ? 'create' : scope === 'swarm' ? 'remove' : 'destroy'
    if (scope === 'swarm' && state.link?.isManager !== true) return
    events.add({ type: 'network', action, id, scope, attributes: { name, type: bridge ? 'bridge' : 'overlay' } })
  })
  // Not `state.endpoints`, whose watchers run before the task's "create" is recorded.
  watchChanges(state.tasks, (container, after, before) => {
    for (const [action, has, lacks] of [['connect', after, before], ['disconnect', before, after]] as const) {
      for (const { network: id, portId } of has?.endpoints ?? []) {
        if (lacks?.endpoints.some(one => one.portId === portId) === true) continue
        const { bridge, name = '' } = state.networks.get(id) ?? {}
        events.add({ type: 'network', action, id, scope: 'local',
          attributes: { container, name, type: bridge ? 'bridge' : 'overlay' } })
      }
    }
  })
  watchStorage(events, { clock, state, tasks })
  let unwatch: (() => void)[] = []
  state.watch('link', () => {
    for (const stop of unwatch) stop()
    unwatch = state.link === null ? [] : watchCluster(events, state.link, clock.wallMs())
  })
  return events
}

function watchStorage(events: EventLog, { state, tasks: { images, volumes } }: Parts): void {
  const add = (type: Change['type'], action: string, id: string, attributes: Attributes): void =>
    events.add({ type, action, id, scope: 'local', attributes })
  images.onEvent = (action, id, name = id) => add('image', action, id, { name })
  images.onPrune = bytes => add('image', 'prune', '', { reclaimed: String(bytes) })
  volumes.store.onEvent = (action, name) => add('volume', action, name, { driver: 'local' })
  volumes.onPrune = bytes => add('volume', 'prune', '', { reclaimed: String(bytes) })
  const runs = (task: TaskRecord | undefined): boolean =>
    task !== undefined && phaseOf(task) !== 'starting' && !hasEnded(task)
  watchChanges(state.tasks, (container, after, before) => {
    if (runs(after) === runs(before)) return
    for (const { readOnly, source, target, type } of (after ?? before)!.mounts) {
      if (type !== 'volume' || source === undefined) continue
      add('volume', runs(after) ? 'mount' : 'unmount', source, { driver: 'local', container,
        ...runs(after) && { 'destination': target, 'read/write': String(readOnly !== true) } })
    }
  })
}

/** Skips the entries that exist already. */
function watchChanges<V, K>(source: { watch(watcher: Watcher<V, K>): () => void }, watcher: Watcher<V, K>): () => void {
  let isWatching = false
  const stop = source.watch((...change) => {
    if (isWatching) watcher(...change)
  })
  isWatching = true
  return stop
}

/** @param sinceMs objects created before this are loaded from disk or from other nodes, and are not new */
function watchCluster(events: EventLog, link: ClusterLink, sinceMs: number): (() => void)[] {
  const { records } = link
  // As in Docker, only managers report changes of the cluster.
  const report = (change: Omit<Change, 'scope'>): void => {
    if (link.isManager) events.add({ ...change, scope: 'swarm' })
  }
  const watch = <V>(type: Change['type'], source: { watch(watcher: Watcher<V>): () => void },
    { createdMs, differences, nameOf }: Kind<V>) => watchChanges(source, (id, after, before) => {
    const add = (action: string, attributes: Attributes = {}): void =>
      report({ type, action, id, attributes: { ...attributes, name: nameOf((after ?? before)!) } })
    if (after === undefined) return add('remove')
    if (before === undefined) return createdMs(after) >= sinceMs ? add('create') : undefined
    const attributes = differences(after, before)
    if (attributes !== null) add('update', attributes)
  })
  const { facts } = records
  return [
    watch('service', facts.services, { nameOf: ({ spec }) => spec.name, differences: serviceDifferences,
      createdMs: ({ id }) => facts.rows.get(id)?.createdAt ?? 0 }),
    watch('node', facts.nodes, { nameOf: ({ name }) => name, differences: nodeDifferences,
      createdMs: ({ joinedAt = '' }) => Date.parse(joinedAt) }),
    watch('policy', records.policies, { nameOf: ({ spec }) => spec.name, createdMs: ({ createdAt }) => createdAt,
      differences: (after, before) => isDeepStrictEqual(after.spec, before.spec) ? null : {} }),
    ...CONTENT_KINDS.map(kind => watch(kind, records.contents[kind], {
      nameOf: ({ name }) => name, createdMs: ({ createdAt }) => createdAt,
      differences: (after, before) => isDeepStrictEqual([after.labels, after.digest], [before.labels, before.digest])
        ? null : {},
    })),
    watchChanges(facts.rollouts, (id, after, before) => {
      const name = facts.services.get(id)?.spec.name
      if (after === undefined || name === undefined) return
      if (before === undefined && (after.finishedAt ?? after.startedAt) < sinceMs) return
      const isSameUpdate = before?.generation === after.generation
      const attributes = changed('updatestate', after.state, isSameUpdate ? before.state : undefined)
      if (Object.keys(attributes).length === 0) return
      report({ type: 'service', action: 'update', id, attributes: { ...attributes, name } })
    }),
  ]
}

type Kind<V> = Readonly<{
  nameOf(value: V): string
  createdMs(value: V): number
  /** The attributes of an update; null: nothing that users see has changed. */
  differences(after: V, before: V): Attributes | null
}>

function changed(name: string, after: unknown, before: unknown): Attributes {
  if (after === before) return {}
  return { [`${name}.new`]: String(after), ...before !== undefined && { [`${name}.old`]: String(before) } }
}

function serviceDifferences(after: ServiceFact, before: ServiceFact): Attributes | null {
  if (after.version === before.version && isDeepStrictEqual(after.spec, before.spec)) return null
  return { ...changed('replicas', after.spec.replicas, before.spec.replicas),
    ...changed('image', after.spec.task.command[0], before.spec.task.command[0]) }
}

function nodeDifferences(after: NodeFact, before: NodeFact): Attributes | null {
  const stateOf = ({ isAlive }: NodeFact): string => isAlive ? 'ready' : 'down'
  const attributes = { ...changed('availability', after.availability, before.availability),
    ...changed('role', after.role, before.role), ...changed('state', stateOf(after), stateOf(before)) }
  return Object.keys(attributes).length === 0 && isDeepStrictEqual(after.labels, before.labels) ? null : attributes
}
