// Drives probe.py, which is the program of every task and also runs on the client, and judges what it logs.
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sized } from '../../src/base/sizes.test-kit.ts'
import { FAMILIES } from '../harness/families.ts'
import type { Lab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'
import { APP, type Flow, type Kind, type PolicySet, SERVICES } from './matrix-sets.ts'

const DIRECTORY = '/run/matrix'
export const PROBE: string[] = ['python3', '-IS', join(import.meta.dirname, 'probe.py'), DIRECTORY]
export const CLIENT = 'client'

/** A probe that has not got through is repeated once in this many sweeps. */
const SWEEP_PARTS = sized(7, 1)
const KINDS: readonly Kind[] = ['tcp/80', 'tcp/5432', 'udp/5000', 'icmp']
/** The published port of a service, for both TCP port 80 and UDP port 5000. */
export const publishedPort = (service: string): number => 8000 + Object.keys(SERVICES).indexOf(service)

/** `address` is the IPv4 address in APP. */
export type Task = Readonly<{ name: string; node: string; address: string }>

/** `at` is an IPv4 address in APP, or the node that is asked for a published port of `service`. */
type Target = Readonly<{ text: string; kind: Kind; family: 4 | 6; at: string; service?: string }>

const serviceOf = (task: string): string => task.split('.')[0]!

function targetsAt(address: string): Target[] {
  return FAMILIES.flatMap(({ inNetwork, version }) => KINDS.map(kind => {
    const [protocol, port = 0] = kind.split('/')
    return { text: `${protocol} ${inNetwork(APP, address)} ${port}`, kind, family: version, at: address }
  }))
}

function publishedTargets(node: string): Target[] {
  return FAMILIES.flatMap(({ ofNode, version }) => Object.keys(SERVICES).flatMap(service =>
    (['tcp/80', 'udp/5000'] as const).map(kind => ({
      text: `${kind.slice(0, 3)} ${ofNode(node)} ${publishedPort(service)}`, kind, family: version, at: node, service }))))
}

export class Probes {
  /** Services by VIP. */
  readonly vips = new Map<string, string>()
  /** Services by the address of a task, past or present. */
  readonly #owners = new Map<string, string>()
  readonly #targets = new Map<string, Target>()
  readonly #lab: Lab
  readonly #hosts: readonly string[]
  #tasks: readonly Task[] = []
  #held: Readonly<{ node: string; target: string }> | null = null
  #round = 0
  /** The first round under the current policies. */
  #firstRound = 0

  constructor(lab: Lab) {
    this.#lab = lab
    this.#hosts = [...lab.nodes, CLIENT]
    for (const host of this.#hosts) {
      rmSync(lab.path(host, DIRECTORY), { recursive: true, force: true })
      mkdirSync(lab.path(host, DIRECTORY))
    }
    this.#clearLogs()
    this.#begin(() => [])
  }

  setTasks(tasks: readonly Task[]): void {
    this.#tasks = tasks
    for (const { address, name } of tasks) this.#owners.set(address, serviceOf(name))
  }

  /** Stops all probes, so that the policies can change. */
  async pause(): Promise<void> {
    this.#begin(() => [])
    await this.#untilSwept([...this.#tasks.map(({ name }) => name), CLIENT])
    this.#firstRound = this.#round + 1
    this.#clearLogs()
  }

  /**
   * Runs a round until everything that `set` allows has got through, or the deadline has passed. The probes that have
   * not got through are repeated until the next round.
   * @param nodes only these and their tasks are expected to reach each other, and only directly
   * @returns the probes that are allowed but have not got through
   */
  async missing(set: PolicySet, nodes?: readonly string[]): Promise<string[]> {
    this.#begin(host => this.#targetsOf(host))
    const tasks = this.#tasks.filter(({ node }) => nodes?.includes(node) ?? true)
    const senders = [...tasks, ...nodes === undefined ? [{ name: CLIENT, node: CLIENT, address: '' }] : []]
    const expected = senders.flatMap(({ address: own, name, node }) => this.#targetsOf(node)
      .filter(({ at }) => at !== own && (nodes === undefined || tasks.some(({ address }) => address === at)))
      .filter(target => this.#verdict(set, name, target))
      .map(({ text }) => `reached ${this.#round} ${name} ${text}`))
    let missing = expected
    await until('every allowed probe has got through', () => {
      const lines = new Set(this.#lines())
      missing = expected.filter(line => !lines.has(line))
      return missing.length === 0
    }).catch(() => {})
    await this.#untilSwept(senders.map(({ name }) => name))
    return missing
  }

  /** The requests that have arrived, and the replies that have, since the last pause although `set` forbids them. */
  forbidden(set: PolicySet): string[] {
    return this.#lines().filter(line => {
      const [what, round, sender = '', protocol, address, port, receiver] = line.split(' ')
      if (Number(round) < this.#firstRound || (what !== 'reached' && what !== 'arrived')) return false
      return !this.#verdict(set, sender, this.#targets.get(`${protocol} ${address} ${port}`)!, receiver)
    })
  }

  /** From the next round on, the tasks on `node` keep a connection to port 5432 of `address`. */
  hold(node: string, address: string): void {
    this.#held = { node, target: `tcp ${address} 5432` }
  }

  /** The services whose held connection has carried data in the current round. */
  holders(): string[] {
    return this.#lines().filter(line => line.startsWith(`held ${this.#round} `)).map(line => serviceOf(line.split(' ')[2]!))
  }

  /** @param receiver the task at which the request has arrived; absent for a reply */
  #verdict({ allows }: PolicySet, sender: string, { at, family, kind, service }: Target, receiver?: string,
  ): boolean {
    const from = serviceOf(sender)
    const to = receiver === undefined ? service ?? this.vips.get(at) ?? this.#owners.get(at) : serviceOf(receiver)
    const flow = (ends: Pick<Flow, 'from' | 'to'>): boolean => allows({ ...ends, kind, family })
    if (to === undefined) return false
    if (service !== undefined) return flow({ from: 'ingress', to }) && (from === CLIENT || flow({ from, to: 'node' }))
    // The sender's own node replies to a ping to a VIP.
    if (this.vips.has(at) && kind === 'icmp') return receiver === undefined
    // A task can always reach itself through its VIP.
    if (this.vips.has(at) && (receiver === undefined ? from === to : receiver === sender)) return true
    return flow({ from, to })
  }

  /** Tasks also try the next addresses that new tasks will get, and the published ports of node1. */
  #targetsOf(host: string): Target[] {
    if (host === CLIENT) return this.#lab.nodes.flatMap(publishedTargets)
    const known = [...this.vips.keys(), ...this.#owners.keys()]
    const free = Array.from({ length: 32 }, (_, n) => `10.0.1.${n + 2}`).filter(address => !known.includes(address))
    return [...[...this.vips.keys(), ...this.#tasks.map(({ address }) => address), ...free.slice(0, 2)].flatMap(targetsAt),
      ...publishedTargets('node1')]
  }

  #begin(targetsOf: (host: string) => readonly Target[]): void {
    this.#round += 1
    const vips = Object.fromEntries([...this.vips].map(([address, service]) =>
      [service, FAMILIES.map(({ inNetwork }) => inNetwork(APP, address))]))
    for (const host of this.#hosts) {
      const targets = targetsOf(host)
      for (const target of targets) this.#targets.set(target.text, target)
      const path = this.#lab.path(host, `${DIRECTORY}/plan`)
      writeFileSync(`${path}.new`, JSON.stringify({ round: this.#round, targets: targets.map(({ text }) => text),
        parts: SWEEP_PARTS, vips, held: this.#held?.node === host ? [this.#held.target] : [] }))
      renameSync(`${path}.new`, path)
    }
  }

  async #untilSwept(senders: readonly string[]): Promise<void> {
    await until(`every probe process has begun round ${this.#round}`, () => {
      const lines = new Set(this.#lines())
      return senders.every(name => lines.has(`swept ${this.#round} ${name}`))
    })
  }

  #clearLogs(): void {
    for (const host of this.#hosts) writeFileSync(this.#lab.path(host, `${DIRECTORY}/log`), '')
  }

  #lines(): string[] {
    return this.#hosts.flatMap(host =>
      readFileSync(this.#lab.path(host, `${DIRECTORY}/log`), 'utf8').split('\n').slice(0, -1))
  }
}
