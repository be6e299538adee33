// Draws the services of a Swarm, and what happens to them before the migration. The seed fixes these choices, but Swarm
// chooses the nodes.
import { makeRandom, pick } from '../../src/base/prng.ts'

export const NODES = ['node1', 'node2', 'node3']
export const IMAGES = ['localhost/aged:1', 'localhost/aged:2']
export const REPLICAS_MAX = 4
/** Each node has its own. */
export const HOST_DIRECTORY = '/var/lib/aged'
export const DEVICES = ['a', 'b']
export const SLOT = '{{.Task.Slot}}'
const ROUNDS = 3

export type Service = Readonly<{
  name: string
  /** The stack of which it is the only service. */
  stack: string | null
  mode: 'replicated' | 'global' | 'replicated-job' | 'global-job'
  replicas: number
  /** once: its tasks complete at once. batch: they complete when the test signals them. */
  life: 'server' | 'once' | 'batch'
  restart: 'any' | 'on-failure' | 'none'
  /** `source` is the name of a volume, or a path below HOST_DIRECTORY. `device` is one of DEVICES. */
  data: Readonly<{ type: 'volume' | 'bind'; source: string; device?: string }> | null
  port: Readonly<{ mode: 'ingress' | 'host'; published?: number }> | null
  /** The services of a network move together. */
  network: string | null
  image: string
  /** The only node that has its image. */
  home: string | null
}>

/** The words of a `docker` command, a new service, or the completion of a service's first (0) or last (-1) slot. */
export type Step = Readonly<{ docker: readonly string[] } | { create: Service } | { complete: string; at: number }>
export type History = Readonly<{
  services: readonly Service[]
  /** Swarm settles after each round. */
  rounds: readonly (readonly Step[])[]
  /** The values of `--copy-volume`. */
  copied: readonly string[]
  /** The services of which a task completes in tapmesh. */
  completedLater: readonly string[]
}>

type Dice = Readonly<{ oneOf: <T>(...choices: T[]) => T; oneIn: (count: number) => boolean }>
type Role = 'server' | 'agent' | 'local' | 'once' | 'batch' | 'job' | 'removed'

export function drawHistory(seed: number): History {
  const random = makeRandom(seed)
  const dice: Dice = { oneOf: (...choices) => choices[pick(random, choices.length)]!,
    oneIn: count => pick(random, count) === 0 }
  const drained = dice.oneOf(...NODES)
  const network = `s${seed}-backend`
  const extras = (['agent', 'local', 'once', 'batch', 'job', 'removed'] as const).filter(() => dice.oneIn(2))
  const services: Service[] = []
  const rounds = Array.from({ length: ROUNDS + 1 }, (): Step[] => [])
  rounds[0]!.push({ docker: ['network', 'create', '--driver', 'overlay', network] })
  for (const role of ['server', 'server', ...extras] as const) {
    const service = drawService(dice, `s${seed}-${role}${services.length}`, role, services, { drained, network })
    services.push(service)
    for (const [n, step] of drawLife(dice, role, service).entries()) if (step !== null) rounds[n]!.push(step)
  }
  // A drain has its own round, because Swarm would not report an update as failed whose task the drain has stopped.
  const setNode = (availability: string): Step[] => [{
    docker: ['node', 'update', '--availability', availability, drained],
  }]
  const [drainAt, returnAfter] = [dice.oneOf(1, 2, 3, 4, null), dice.oneOf(1, 2, null, null)]
  if (drainAt !== null) {
    rounds.splice(drainAt, 0, setNode('drain'))
    if (returnAfter !== null) rounds.splice(drainAt + returnAfter, 0, setNode('active'))
  }
  return {
    services,
    rounds: rounds.filter(steps => steps.length > 0),
    copied: dice.oneOf([], ['*'], [`s${seed}-removed*`, `s${seed}-job*`]
      .filter(pattern =>
        services.some(({ data }) => data?.type === 'volume' && data.source.startsWith(pattern.slice(0, -1)))
      )),
    completedLater: services.filter(({ life }) => life === 'batch' && dice.oneIn(2)).map(({ name }) => name),
  }
}

function drawService({ oneIn, oneOf }: Dice, base: string, role: Role, others: readonly Service[],
  { drained, network }: Readonly<{ drained: string; network: string }>): Service {
  const isGlobal = role === 'agent' || (['once', 'batch', 'job'].includes(role) && oneIn(3))
  const stack = role === 'removed' || (role !== 'job' && oneIn(4)) ? base : null
  const life = role === 'once' || role === 'job' ? 'once' : role === 'batch' ? 'batch' : 'server'
  const home = role === 'local' ? oneOf(...NODES.filter(node => node !== drained)) : null
  const hasSlots = !isGlobal && role !== 'job' && role !== 'local'
  const volume = { type: 'volume', source: `${base}-data` } as const
  const bind = { type: 'bind', source: base } as const
  // As a service that imports into the database of another.
  const shared = others.map(({ data }) => data).filter(data => data?.type === 'volume' && !data.source.includes(SLOT))
  const data = oneOf<Service['data']>(
    volume,
    { ...volume, ...oneIn(2) && { device: 'a' } },
    ...hasSlots ? [{ ...volume, source: `${base}-data-${SLOT}` }] : [],
    ...role === 'removed' ? [] : [null, null, bind, ...hasSlots ? [{ ...bind, source: `${base}/${SLOT}` }] : []],
    ...life === 'once' ? shared : [],
  )
  const published = 8000 + others.length
  const port = role === 'job' || (life !== 'server' && !oneIn(3)) ? null
    : oneOf<Service['port']>(null, null, { mode: 'ingress' }, { mode: 'ingress', published }, { mode: 'host',
      published })
  return {
    name: stack === null ? base : `${stack}_app`,
    stack,
    mode: `${isGlobal ? 'global' : 'replicated'}${role === 'job' ? '-job' : ''}`,
    replicas: oneOf(...replicasOf({ home, port }).filter(count => count >= (life === 'batch' ? 2 : 1) && count < 4)),
    life,
    restart: life === 'server' ? 'any' : life === 'once' ? oneOf('none', 'on-failure') : 'on-failure',
    data,
    port,
    network: oneIn(5) ? null : network,
    image: home === null ? IMAGES[0]! : `localhost/${base}:1`,
    home,
  }
}

/** Those that find a node even during a drain. An update never ends while a task is pending. */
function replicasOf({ home, port }: Pick<Service, 'home' | 'port'>): number[] {
  if (port?.mode === 'host') return home === null ? [1, 2] : [1]
  return home === null ? [1, 2, 3, REPLICAS_MAX] : [1, 2]
}

/** @returns a step or null for each round */
function drawLife(dice: Dice, role: Role, service: Service): (Step | null)[] {
  const { oneIn, oneOf } = dice
  const create = { create: service }
  const idle = Array.from({ length: oneOf(0, 1, 2) }, () => null)
  if (role === 'removed') return [create, ...idle, { docker: ['stack', 'rm', service.stack!] }]
  if (service.life === 'once') return [...idle, create]
  if (service.life === 'batch') return [create, ...idle, oneIn(4) ? null : { complete: service.name, at: oneOf(0, -1) }]
  return [create, ...drawChanges(dice, service).map(words => words && { docker: ['service', ...words] })]
}

/** @returns the words after `docker service`, or null, for each later round */
function drawChanges({ oneIn, oneOf }: Dice, service: Service): (string[] | null)[] {
  const { data, home, mode, name, port } = service
  const update = (...words: string[]): string[] => ['update', '--detach', '--no-resolve-image', ...words, name]
  const rollback = ['rollback', '--detach', name]
  const changes: (string[] | null)[] = []
  let replicas = service.replicas
  const scale = (count: number): string[] => ['scale', '--detach', `${name}=${replicas = count}`]
  // One task at a time, with a delay in which its failure is noticed. A rollback waits for the end of that delay.
  const fail = (action: string): string[] =>
    update('--env-add=BROKEN=1', `--update-failure-action=${action}`, '--update-parallelism=1',
      `--update-delay=${action === 'pause' ? 5 : 1}s`, '--update-monitor=10s', '--restart-delay=3s',
      ...oneIn(2) ? ['--restart-max-attempts=1'] : [])
  const upgrade = (): string[] =>
    home === null && oneIn(2) ? update('--image', IMAGES[1]!) : update('--env-add', `VERSION=${changes.length + 2}`)

  while (changes.length < ROUNDS) {
    const isLast = changes.length === ROUNDS - 1
    if (isLast && home !== null && !oneIn(3)) return [...changes, update('--constraint-rm', `node.hostname==${home}`)]
    if (isLast && home === null && mode === 'replicated' && port?.mode === 'host' && oneIn(3))
      return [...changes, scale(REPLICAS_MAX)]
    // A failed update is the slowest step.
    const mayFail = replicas > 0 && !changes.flat().includes('--env-add=BROKEN=1')
    const kind = oneOf('none', 'upgrade', 'undo', ...mayFail ? ['pause', 'revert'] : [],
      ...mode === 'replicated' ? ['scale', 'scale', 'shrink', 'zero'] : [],
      ...data?.type === 'volume' && !data.source.includes(SLOT) ? ['options', 'options'] : [])
    if (kind === 'pause') return [...changes, fail('pause'), ...!isLast && oneIn(3) ? [rollback] : []]
    if (kind === 'none') changes.push(null)
    else if (kind === 'upgrade') changes.push(upgrade())
    else if (kind === 'undo') changes.push(upgrade(), ...isLast ? [] : [rollback])
    else if (kind === 'revert') changes.push(fail('rollback'))
    else if (kind === 'scale') changes.push(scale(oneOf(...replicasOf(service))))
    else if (kind === 'zero') changes.push(scale(0))
    else if (kind === 'shrink') {
      // An update shuffles the slots, and Swarm removes one from the fullest node, which often leaves a gap.
      changes.push(scale(replicasOf(service).at(-1)!))
      if (changes.length < ROUNDS - 1) changes.push(update('--force'))
      if (!isLast) changes.push(scale(replicas - 1))
    } else {
      // A node that has the volume keeps its old options.
      const device = oneOf(...[undefined, ...DEVICES].filter(one => one !== data!.device))
      changes.push(update('--mount-add', mountOption({ ...data!, device })))
    }
  }
  return changes
}

type Data = Omit<NonNullable<Service['data']>, 'device'> & { device?: string | undefined }

const sourceOf = ({ source, type }: Data): string => (type === 'bind' ? `${HOST_DIRECTORY}/${source}` : source)
const driverOptions = ({ device, source }: Data): Record<string, string> =>
  device === undefined ? {} : { type: 'none', o: 'bind', device: `${HOST_DIRECTORY}/${source}/${device}` }
const mountOption = (data: Data): string =>
  [`type=${data.type},source=${sourceOf(data)},target=/data`,
    ...Object.entries(driverOptions(data)).map(entry => `volume-opt=${entry.join('=')}`)].join()

export const lockOf = ({ source }: Data): string => source.replace('/', '-')

function environmentOf({ data, life, port }: Service): string[] {
  return ['TASK={{.Task.Name}}', 'NODE_ID={{.Node.ID}}', 'VERSION=1', ...life === 'once' ? ['ONCE=1'] : [],
    ...port === null ? [] : ['PORT=80'],
    ...data === null ? [] : [`DATA=${lockOf(data)}`, `LOCK=${data.source.includes(SLOT) ? '--exclusive' : '--shared'}`]]
}

const COMMAND = ['sh', '/task.sh']
/** A task exits as soon as it gets SIGTERM, so this only matters on a busy machine. */
const GRACE = '5s'
const SOON = '100ms'

/** The words of `docker service create`. @param evidence the directory that its tasks report to */
export function createCommand(service: Service, evidence: string): string[] {
  const { data, home, image, mode, name, network, port, replicas, restart } = service
  return [
    ['service', 'create', '--detach', '--no-resolve-image', '--name', name, '--mode', mode],
    mode.startsWith('replicated') ? ['--replicas', String(replicas)] : [],
    ['--restart-condition', restart, '--restart-delay', SOON, '--stop-grace-period', GRACE],
    ...(mode.endsWith('job') ? [] : ['update', 'rollback'])
      .map(kind => [`--${kind}-parallelism`, '0', `--${kind}-monitor`, SOON]),
    ...environmentOf(service).map(entry => ['--env', entry]),
    // `docker service update` sorts the mounts, which replaces the tasks if they had another order.
    ['--mount', `type=bind,source=${evidence},target=/evidence,ro`, '--mount', 'type=bind,source=/usr,target=/usr,ro'],
    data === null ? [] : ['--mount', mountOption(data)],
    port === null ? [] : ['--publish', Object.entries({ ...port, target: 80 }).map(entry => entry.join('=')).join()],
    network === null ? [] : ['--network', network],
    home === null ? [] : ['--constraint', `node.hostname==${home}`],
    [image, ...COMMAND],
  ].flat()
}

/** The same service as a stack file. */
export function stackFile(service: Service, evidence: string): string {
  const { data, home, image, mode, network, port, replicas, restart } = service
  const isVolume = data?.type === 'volume'
  const policy = { parallelism: 0, monitor: SOON }
  const app = {
    image,
    command: COMMAND,
    environment: environmentOf(service),
    stop_grace_period: GRACE,
    volumes: [`${evidence}:/evidence:ro`, '/usr:/usr:ro',
      ...data === null ? [] : [{ type: data.type, source: isVolume ? 'data' : sourceOf(data), target: '/data' }]],
    ports: port === null ? [] : [{ ...port, target: 80 }],
    deploy: { mode, ...mode === 'replicated' && { replicas }, restart_policy: { condition: restart, delay: SOON },
      update_config: policy, rollback_config: policy,
      placement: { constraints: home === null ? [] : [`node.hostname==${home}`] } },
  }
  const volumes = isVolume ? { data: { name: data.source, driver: 'local', driver_opts: driverOptions(data) } } : {}
  const networks = network === null ? {} : { default: { name: network, external: true } }
  return JSON.stringify({ version: '3.8', services: { app }, networks, volumes })
}
