// Ages a fake Swarm at random, migrates it, and rolls it back. native-tests/migration does so with a real one.
import { mkdirSync, readFileSync } from 'node:fs'
import type { ExecutionContext } from 'ava'
import { makeRandom, pick } from '../../../base/prng.ts'
import { compareText } from '../../../base/text.ts'
import { isJob, isRunning, namedVolumesOf, type SwarmService, type SwarmSpec, type SwarmTask } from './engine.ts'
import { outdatedTasks } from './outdated.ts'
import { BROKEN } from './scheduler.test-kit.ts'
import { type FakeSwarm, type Intercept, startBoth, volume } from './swarm.test-kit.ts'

const HOSTS = ['node1', 'node2', 'node3']
const SERVICES = 5
const STEPS = 14

type Both = Awaited<ReturnType<typeof startBoth>>
type Choose = <T>(...all: T[]) => T

const versionOf = (template: SwarmSpec['TaskTemplate']): string => /VERSION=\d+/.exec(JSON.stringify(template))![0]
const hostOf = ({ NodeID }: SwarmTask): string => NodeID!.replace('swarm-', '')

function withContainer(spec: SwarmSpec, fields: object): SwarmSpec {
  const { TaskTemplate } = spec
  return { ...spec, TaskTemplate: { ...TaskTemplate, ContainerSpec: { ...TaskTemplate.ContainerSpec!, ...fields } } }
}

async function addService(swarm: FakeSwarm, name: string, choose: Choose): Promise<void> {
  const isGlobal = choose(true, false, false, false)
  const mounts = choose({}, volume(name), volume(isGlobal ? name : `${name}-{{.Task.Slot}}`),
    { Mounts: [{ Type: 'bind', Source: swarm.directory, Target: '/files' }] })
  const Image = isGlobal ? 'local/app:1' : choose('local/app:1', 'local/app:1', `local/${name}:1`)
  if (Image !== 'local/app:1') swarm.imageHolders.set(Image, [`swarm-${choose('node1', 'node2')}`])
  const service = swarm.addService(name, { on: [], stack: choose('a', 'b'),
    restart: choose('any', 'any', 'none', 'on-failure'), container: { Image, Env: ['VERSION=1'], ...mounts } })
  service.Spec.Mode = isGlobal ? { Global: {} } : { Replicated: { Replicas: choose(1, 1, 2, 3, 4) } }
  if (!('Mounts' in mounts)) service.Spec.UpdateConfig = { Parallelism: 1, Order: choose('stop-first', 'start-first') }
  await swarm.reconcile(service)
}

/** @returns what it has done */
async function age(swarm: FakeSwarm, step: number, choose: Choose): Promise<string> {
  const service = choose(...swarm.services.filter(one => !isJob(one)))
  const { Spec } = service
  const { Name } = Spec
  const Env = [`VERSION=${step + 2}`]
  const actions: Record<string, () => unknown> = {
    update: () => swarm.update(service, withContainer(Spec, { Env })),
    fail: () => swarm.update(service, withContainer(Spec, { Env: [...Env, BROKEN] })),
    revert: () => service.PreviousSpec && swarm.update(service, service.PreviousSpec),
    scale: () =>
      Spec.Mode.Replicated
      && swarm.update(service, { ...Spec, Mode: { Replicated: { Replicas: choose(0, 1, 2, 3, 5) } } }),
    complete: () =>
      Spec.TaskTemplate.RestartPolicy!.Condition !== 'any' && swarm.running(Name).length > 0
      && swarm.complete(Name, choose(...swarm.running(Name).keys())),
    drain: () => swarm.setAvailability(swarm.nodes[2]!, choose('drain', 'drain', 'active')),
    remove: () => swarm.services.length > SERVICES - 1 && swarm.removeService(service),
    job: () => {
      swarm.addVolume('node2', `dump${step}`, 'dump')
      swarm.addService(`job${step}`, { on: ['node2'], container: volume(`dump${step}`) }).Spec.Mode = {
        ReplicatedJob: {},
      } as never
      swarm.complete(`job${step}`)
    },
    options: () =>
      namedVolumesOf(Spec).length > 0 && swarm.update(service, withContainer(Spec, { Mounts: [{
        ...Spec.TaskTemplate.ContainerSpec!.Mounts![0],
        VolumeOptions: {
          DriverConfig: { Name: 'local', Options: { type: 'none', o: 'bind', device: `${swarm.directory}/${step}` } },
        },
      }] })),
  }
  const action = choose(...Object.keys(actions), 'scale', 'complete', 'complete')
  mkdirSync(`${swarm.directory}/${step}`, { recursive: true })
  await actions[action]!()
  await swarm.engineOf('node1').json(`/tasks?filters={"service":["${service.ID}"]}`)
  return `${action} ${Name}`
}

/** The node and the version of each running slot. */
function inSwarm(swarm: FakeSwarm, { Spec: { Mode, Name } }: SwarmService): string[] {
  const slots = swarm.running(Name).map(task => `${hostOf(task)} ${versionOf(task.Spec)}`)
  return Mode.Global ? slots.sort() : slots
}

async function inTapmesh({ client }: Both, name: string): Promise<string[]> {
  const { spec } = await client.service(name)
  const slots = (await client.serviceTasks(name)).filter(({ state }) => state === 'running')
    .map(({ node }) => `${node!.name} ${spec.task.env[0]}`)
  return spec.mode === 'global' ? slots.sort() : slots
}

/** A slot without a task that has not completed may get one in either system. */
function hasIdleSlot(swarm: FakeSwarm, { ID, Spec }: SwarmService): boolean {
  const slots = Map.groupBy(swarm.tasks.filter(({ ServiceID }) => ServiceID === ID),
    ({ NodeID, Slot }) => Slot ?? NodeID)
  const settled = [...slots].filter(([, own]) => own.some(isRunning) || own.at(-1)!.Status.State === 'complete')
  return Spec.Mode.Global
    ? swarm.nodes.some(node => node.Spec.Availability === 'active' && !settled.some(([slot]) => slot === node.ID))
    : settled.length !== Spec.Mode.Replicated!.Replicas
      || [...slots.values()].some(own => own.some(task => task.Status.State === 'complete') && own.length > 1)
}

export async function checkAgedSwarm(t: ExecutionContext, seed: number): Promise<void> {
  const both = await startBoth(t, HOSTS, seed)
  const { client, daemons, migrate, swarm } = both
  const random = makeRandom(seed)
  const choose: Choose = (...all) => all[pick(random, all.length)]!
  for (let n = 0; n < SERVICES; n++) await addService(swarm, `s${n}`, choose)
  const history: string[] = []
  for (let step = 0; step < STEPS; step++) history.push(await age(swarm, step, choose))
  t.log(history.join(', '))

  const untouched = structuredClone([swarm.services, swarm.tasks])
  const plan = await migrate({ dryRun: true })
  t.log(plan.output)
  const refused = [...plan.output.split('Problems:')[1]?.matchAll(/^ {2}service (\w+):/gm) ?? []].map(([, name]) =>
    name
  )
  for (const service of swarm.services.filter(one => outdatedTasks(one, swarm.tasks).length > 0)) {
    t.true(refused.includes(service.Spec.Name))
  }
  if (plan.error !== '') t.is((await migrate()).error, plan.error)
  t.deepEqual([swarm.services, swarm.tasks], untouched, 'nothing has stopped')
  // The fake kernel would run a broken version well.
  const isBroken = ({ Spec }: SwarmService): boolean => JSON.stringify(Spec).includes(BROKEN)
  for (const service of swarm.services.filter(one => refused.includes(one.Spec.Name) || isBroken(one))) {
    swarm.removeService(service)
  }

  const services = swarm.services.filter(one => !isJob(one))
  const before = new Map(
    services.map(
      service => [service, { slots: inSwarm(swarm, service), isExact: !hasIdleSlot(swarm, service),
        ...structuredClone(service) }],
    ),
  )
  const checkSlots = (service: SwarmService, slots: readonly string[]): void => {
    const { isExact, slots: wanted } = before.get(service)!
    if (isExact) t.deepEqual(slots, wanted, service.Spec.Name)
    else t.true(wanted.every(slot => slots.includes(slot)), `${service.Spec.Name}: ${slots} has ${wanted}`)
  }
  const oneWriter: Intercept = (what, call) => {
    const [, name] = /createService (\w+)$/.exec(what) ?? []
    if (name !== undefined) t.deepEqual(swarm.running(name), [], `${name} runs once`)
    return call()
  }
  const moved = await migrate({}, oneWriter)
  t.log(moved.output)
  t.is(moved.error, '')
  t.notRegex(moved.output, /^Warning/m)
  for (const service of services) {
    checkSlots(service, await inTapmesh(both, service.Spec.Name))
    const { spec } = await client.service(service.Spec.Name)
    t.deepEqual([spec.replicas, spec.task.constraints], [before.get(service)!.Spec.Mode.Replicated?.Replicas ?? null,
      []])
  }
  for (const host of HOSTS) {
    const copies = await daemons[host]!.client.volumes()
    for (const { Mountpoint, Name, Options } of swarm.volumes.get(`swarm-${host}`) ?? []) {
      t.true(moved.output.includes(`volume ${Name} on ${host}`), `the plan has ${Name} on ${host}`)
      const copy = copies.find(({ name }) => name === Name)
      if (!services.some(({ Spec }) => Name.split('-')[0] === Spec.Name)) t.is(copy, undefined)
      else if (Options) t.truthy(copy?.options, Name)
      else t.is(readFileSync(`${copy?.mountpoint}/value`, 'utf8'), readFileSync(`${Mountpoint}/value`, 'utf8'))
    }
  }

  swarm.onStart = async (name, task) => {
    t.is(versionOf(task.Spec),
      versionOf(before.get(services.find(({ Spec }) => Spec.Name === name)!)!.Spec.TaskTemplate))
    for (const { client: own } of Object.values(daemons)) {
      t.false((await own.tasks()).some(one => one.state === 'running' && one.name.startsWith(`${name}.`)),
        `${name} runs once`)
    }
  }
  const availability = swarm.nodes.map(({ Spec }) => Spec.Availability)
  const back = await migrate({ rollback: true })
  t.log(back.output)
  t.is(back.error, '')
  for (const service of services.toSorted((a, b) => compareText(a.ID, b.ID))) {
    const { PreviousSpec, Spec } = before.get(service)!
    checkSlots(service, inSwarm(swarm, service))
    const hasNote = (text: string): boolean => back.output.includes(`service ${Spec.Name}: ${text}`)
    const comparable = (spec: SwarmSpec): object => ({ ...spec,
      TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: 0 } })
    if (!hasNote('completed tasks')) t.deepEqual(comparable(service.Spec), comparable(Spec))
    if (PreviousSpec === undefined || hasNote('its previous specification does not')) continue
    t.is(versionOf(service.PreviousSpec!.TaskTemplate), versionOf(PreviousSpec.TaskTemplate))
  }
  t.deepEqual(swarm.nodes.map(({ Spec }) => Spec.Availability), availability)
  t.deepEqual([await client.services(), await client.configs()], [[], []])
}
