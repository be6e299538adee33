// Adds outages that last for two minutes to any random history. It holds one that the history reaches by itself, and
// ends with a fault during which the operator asks for what the cluster cannot provide.
import type { ExecutionContext } from 'ava'
import { makeRandom, pick, type Random32 } from '../../base/prng.ts'
import type { Cluster } from './cluster.test-kit.ts'
import type { Host } from './host.test-kit.ts'
import { shortfallsOf, verdicts } from './outage-checker.test-kit.ts'
import { CRASH, type Shortfall, SHORTFALL_KINDS, type Shortfalls } from './shortfalls.test-kit.ts'

type Steps = Iterable<string>

/** What a kind of history can do to one host, and how it goes on. */
export type Faults = Readonly<{
  /** Each is a step without its host. */
  faults: readonly string[]
  /** After a fault, before the next command. */
  proceed?: string
  /** Ends any of the faults. */
  recover: string
  /** For a cluster that refuses the steps that are not possible. */
  isPossible?: (step: string) => boolean
}>

const WATCH = 'node1: !watch'
/** The second is the time limit of nft. */
const NFT_FAULTS = ['!break-nft 0', '!break-nft 10']
/** These steps may end a shortfall. Waiting before any other would prevent the races that a history is made for. */
const MAY_REPAIR = /: (?:!settle|!heal|!start|!repair-disk|node update|service rollback|volume rm)/

const create = (name: string, options: string): string => `service create -d --name ${name} ${options} -- sleep 600`

const outageCount = (): number => SHORTFALL_KINDS.reduce((sum, kind) => sum + verdicts[kind], 0)

/**
 * Call it after that many random histories, so that the rule cannot pass because none has reached an outage.
 * @param kinds those that their seeds are known to reach
 */
export function checkVerdicts(t: ExecutionContext, histories: number, kinds: readonly Shortfall['kind'][] = []): void {
  t.log(verdicts)
  t.true(verdicts.tasks >= histories && verdicts.healthy >= histories)
  t.deepEqual(kinds.filter(kind => verdicts[kind] === 0), [])
}

/** It has its own random numbers, so a seed keeps the steps of its history. */
export class OutageOperator {
  readonly #cluster: Cluster
  readonly #shortfalls: Shortfalls
  readonly #random: Random32
  readonly #faults: Faults

  constructor(cluster: Cluster, seed: number, faults: Faults) {
    this.#cluster = cluster
    this.#shortfalls = shortfallsOf.get(cluster)!
    this.#random = makeRandom(seed ^ 0x3333_3333)
    this.#faults = faults
  }

  *around(history: Steps): Steps {
    const before = outageCount()
    for (const step of history) {
      const mayHold = outageCount() === before && MAY_REPAIR.test(step) && this.#chance(50)
      if (mayHold && this.#shortfalls.find().length > 0) yield WATCH
      yield step
    }
    for (const step of this.#outage()) {
      if (/!watch|-nft/.test(step) || (this.#faults.isPossible?.(step) ?? true)) yield step
    }
  }

  #oneOf<T>(choices: readonly T[]): T {
    return choices[pick(this.#random, Math.max(1, choices.length))]!
  }

  #chance(percent: number): boolean {
    return pick(this.#random, 100) < percent
  }

  *#outage(): Steps {
    const { faults, proceed, recover } = this.#faults
    const manager = this.#oneOf(this.#shortfalls.managers)
    const others = this.#cluster.hosts.filter(host => host !== manager && this.#cluster.nodeOf(host) !== undefined)
    const victim = this.#oneOf(others) ?? manager
    const manage = (commands: readonly string[]): string[] => commands.map(command => `${manager.name}: ${command}`)
    yield* manage([
      'network create front',
      'network create narrow --subnet 10.250.0.0/29',
      create('edge', '--mode global --network front --publish 8080:80'),
      create('api', '--replicas 2 --network front'),
      create('pinned', `--constraint node.hostname==${victim.name}`),
      create('crowd', '--replicas 4 --network narrow'),
    ])
    yield 'node1: !wait 6'

    const fault = this.#oneOf(victim === manager ? NFT_FAULTS : [...faults, ...faults, ...NFT_FAULTS])
    yield* [`${victim.name}: ${fault}`, ...proceed === undefined ? [] : [`${manager.name}: ${proceed}`]]
    yield* manage([
      'service update -d --publish-add 8081:80 edge',
      'service update -d --env-add V=2 edge',
      'service update -d --env-add V=2 pinned',
      `service update -d --env-add ${this.#oneOf([CRASH, 'V=2'])}${
        this.#oneOf(['', ' --update-order start-first'])
      } api`,
      'service scale -d crowd=8',
      create('late', `--replicas ${this.#oneOf([0, 1])} --network narrow`),
      create('crashing', `--env ${CRASH}`),
    ].filter(() => this.#chance(75)))
    yield* manage([create('unplaced', '--constraint node.labels.zone==none')])
    yield WATCH

    yield* manage(['late', 'crowd', 'crashing', 'unplaced'].filter(name => this.#has(manager, name))
      .map(name => `service rm ${name}`))
    yield* this.#recover(manager, victim, recover)
  }

  #has(manager: Host, service: string): boolean {
    return manager.control!.services.list().some(({ name }) => name === service)
  }

  /** The services that only the fault has hindered stay. */
  *#recover(manager: Host, victim: Host, step: string): Steps {
    const api = manager.control!.services.list().find(({ name }) => name === 'api')
    if (api?.spec.task.env.includes(CRASH) === true) yield `${manager.name}: service rm api`
    yield* [`${victim.name}: !repair-nft`, `${victim.name}: ${step}`, WATCH]
    const short = this.#shortfalls.find().map(({ service }) => service)
    const hopeless = new Set([...short, ...this.#shortfalls.paused()].map(({ name }) => name))
    for (const name of hopeless) yield `${manager.name}: service rm ${name}`
    if (hopeless.size > 0) yield WATCH
  }
}
