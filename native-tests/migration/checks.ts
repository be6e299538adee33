// What must hold after a migration, and after its rollback.
import type { Test } from 'tap'
import { readOrEmpty } from '../../src/base/read-file.ts'
import type { AgedSwarm } from './aged-swarm.ts'
import { eventText, type TaskEvent } from './evidence.ts'
import { type History, SLOT } from './history.ts'
import { isJob, type Slot, type Spec, type SwarmState } from './systems.ts'

type States = ReadonlyMap<string, SwarmState>

const SIZE = /\d (?:B|[KMG]iB)\b/

const movingOf = (states: States): SwarmState[] => [...states.values()].filter(({ Spec }) => !isJob(Spec))
const usesSlot = ({ TaskTemplate }: Spec): boolean => JSON.stringify(TaskTemplate).includes(SLOT)

const hasNote = (plan: string, service: string, text: string): boolean =>
  plan.split('\n').some(line => line.includes(`service ${service}:`) && line.includes(text))

/** Slots are compared by rank, unless a task knows its slot's number. */
function slotTexts(spec: Spec, slots: readonly Slot[]): string[] {
  return slots.map(({ key, start, state }) => {
    const name = spec.Mode.Global || usesSlot(spec) ? `${key}: ` : ''
    return name + (start === undefined ? state : `on ${start.node}, version ${start.version}, data ${start.identity}`)
  })
}

function checkSlots(t: Test, where: string, spec: Spec, found: readonly Slot[], wanted: readonly Slot[]): void {
  t.strictSame(slotTexts(spec, found), slotTexts(spec, wanted),
    `${where}, each slot of ${spec.Name} has its node, version and data`)
}

/** Finds completed slots that ran again, and tasks that ran in the wrong place before their slot settled. */
export function checkStarts(t: Test, where: string, events: readonly TaskEvent[], slots: readonly Slot[]): void {
  const placeOf = ({ identity, node, service, slot, system, version }: TaskEvent): string =>
    [system, service, slot, node, version, identity].join()
  const places = slots.flatMap(({ start }) => (start === undefined ? [] : placeOf(start)))
  t.strictSame(events.filter(event => event.kind === 'start' && !places.includes(placeOf(event))).map(eventText), [],
    `${where}, no other task has started`)
}

export async function checkTapmesh(t: Test, { lab }: AgedSwarm, before: States,
  found: ReadonlyMap<string, Slot[]>, plan: string): Promise<void> {
  const moving = movingOf(before)
  t.strictSame([...found.keys()].sort(), moving.map(({ Spec }) => Spec.Name).sort(), 'all services but jobs have moved')
  for (const { Endpoint, Spec, slots } of moving) {
    const now = found.get(Spec.Name) ?? []
    // Replicas share a host-mode port in tapmesh, so a slot that had no node may get one.
    const mayStart = hasNote(plan, Spec.Name, 'pending')
    const wanted = slots.map((slot, n) => (mayStart && slot.state === 'idle' && now[n]?.start ? now[n] : slot))
    checkSlots(t, 'in tapmesh', Spec, now, wanted)
    const { ports, replicas, task } = (await lab.client('node1').service(Spec.Name)).spec
    t.strictSame(
      { replicas, constraints: task.constraints.map(text => text.replaceAll(' ', '')),
        ports: ports.map(({ mode, published }) => [mode, published]) },
      { replicas: Spec.Mode.Replicated?.Replicas ?? null, constraints: Spec.TaskTemplate.Placement?.Constraints ?? [],
        ports: (Endpoint.Ports ?? []).map(({ PublishedPort, PublishMode }) => [PublishMode, PublishedPort]) },
      `${Spec.Name} keeps its replicas, constraints and ports`,
    )
  }
}

/** @param plan the output of the dry run */
export async function checkNodes(t: Test, aged: AgedSwarm, before: States, plan: string,
  { copied }: History): Promise<void> {
  const { lab } = aged
  const sources = movingOf(before).flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec.Mounts)
    .filter(({ Type }) => Type === 'volume').map(({ Source }) => Source)
  const patterns = [...sources, ...copied].map(text => new RegExp(`^${text.replace(SLOT, '\\d+').replace('*', '.*')}$`))
  for (const { Description: { Hostname: node }, Spec } of await aged.nodes()) {
    t.equal((await lab.client('node1').node(node)).availability.toLowerCase(), Spec.Availability,
      `${node} has the same availability`)
    const copies = await lab.client(node).volumes()
    for (const { Mountpoint, Name, Options } of await aged.volumes(node)) {
      const what = `volume ${Name} on ${node}`
      const device = Options?.device
      t.ok(plan.split('\n').some(line => line.includes(what) && (device !== undefined || SIZE.test(line))),
        `the plan has ${what}`)
      const copy = copies.find(({ name }) => name === Name)
      const isWanted = patterns.some(pattern => pattern.test(Name))
      t.equal(copy !== undefined, isWanted, `${what} is ${isWanted ? '' : 'not '}copied`)
      if (copy === undefined) continue
      t.equal(copy.options?.device, device, `${what} keeps its options`)
      if (device !== undefined) continue
      const read = (directory: string): string =>
        ['identity', 'journal'].map(name => readOrEmpty(lab.path(node, `${directory}/${name}`))).join('')
      t.equal(read(copy.mountpoint).slice(0, read(Mountpoint).length), read(Mountpoint), `${what} has all its writes`)
    }
  }
}

/**
 * @param last the slots of each service when the rollback started
 * @param plan the output of the rollback
 */
export function checkSwarm(t: Test, before: States, last: ReadonlyMap<string, Slot[]>, after: States,
  plan: string): void {
  t.strictSame([...after.keys()].sort(), [...before.keys()].sort(), 'Swarm has the same services')
  for (const [name, { PreviousSpec, Spec, slots: original }] of before) {
    const now = after.get(name)!
    const isLater = (n: number): boolean =>
      original[n]!.state !== 'complete' && last.get(name)?.[n]?.state === 'complete'
    const slots = original.map((slot, n): Slot => (isLater(n) ? { key: slot.key, state: 'complete' } : slot))
    const wanted = structuredClone(Spec)
    // Swarm cannot create a completed slot, and keeps one only in a service that needs no change to stop.
    const hasPorts = Boolean(Spec.EndpointSpec?.Ports?.length)
    const isExcluded = ({ state }: Slot, n: number): boolean => isLater(n) || (hasPorts && state === 'complete')
    let kept = slots
    if (Spec.Mode.Replicated) {
      const left = slots.filter(({ state }) => state !== 'complete')
      if (original.some(({ state }) => state !== 'complete') || hasPorts) kept = left
      wanted.Mode.Replicated!.Replicas = kept.length
      if (!usesSlot(Spec)) kept = kept.toSorted((a, b) => Number(a.state === 'idle') - Number(b.state === 'idle'))
    } else if (slots.some(isExcluded)) {
      kept = slots.filter((slot, n) => !isExcluded(slot, n))
      const added = now.Spec.TaskTemplate.Placement?.Constraints?.filter(text => text.startsWith('node.id!=')) ?? []
      wanted.TaskTemplate.Placement = { ...Spec.TaskTemplate.Placement, Constraints: added }
    }
    checkSlots(t, 'after the rollback', Spec, now.slots, kept)
    t.strictSame(now.Spec, wanted, `${name} has its specification again`)
    if (PreviousSpec === undefined || hasNote(plan, name, 'previous specification does not return')) {
      t.strictSame(now.PreviousSpec ?? now.Spec, now.Spec, `${name} has nothing to roll back`)
      continue
    }
    const template = { ...PreviousSpec.TaskTemplate }
    if (hasNote(plan, name, 'a forced update')) template.ForceUpdate++
    t.strictSame(now.PreviousSpec?.TaskTemplate, template, `${name} has its previous version again`)
  }
}

/** @param events all of a history */
export function checkWrites(t: Test, events: readonly TaskEvent[], { services }: History): void {
  t.strictSame(events.filter(({ kind }) => kind === 'conflict').map(eventText), [], 'no volume had two writers')
  const stale = events.filter(({ identity, service, system, writes }, n) => {
    // What tapmesh writes to a copy does not return to Swarm.
    const seesAll = system === 'tapmesh' || services.find(({ name }) => name === service)!.data?.type === 'bind'
    const earlier = events.slice(0, n).filter(one => one.identity === identity && (seesAll || one.system === 'swarm'))
    return identity !== '-' && writes <= earlier.length
  })
  t.strictSame(stale.map(eventText), [], 'each task found all earlier writes')
}
