// What a user may expect of the cluster state under faults. It judges only by the commands and the API.
import type { FakeProcess } from '../../daemon/fake-kernel/processes.test-kit.ts'
import { volumesOf } from './application.test-kit.ts'
import { OBJECTS } from './clients.test-kit.ts'
import type { Outcome } from './cluster.test-kit.ts'
import type { Checker } from './history.test-kit.ts'
import type { Host } from './host.test-kit.ts'
import type { StateCluster } from './state-cluster.test-kit.ts'

/** By holder: a VIP or a running task, in one network. The names of services with tasks are never used again. */
async function addressesOn({ client }: Host): Promise<[holder: string, address: string][]> {
  const vips = (await client.services()).filter(({ name }) => !OBJECTS.includes(name))
    .flatMap(({ name, vips }) => vips.map(({ address, network }) => [`the VIP of ${name} in ${network}`, address]))
  const tasks = (await client.tasks()).filter(({ state }) => state === 'running').flatMap(({ endpoints, id, name }) =>
    endpoints.map((
      { address, network, prefix },
    ) => [`${name} (${id.slice(0, 12)}) in ${network}`, `${address}/${prefix}`])
  )
  return [...vips, ...tasks] as [string, string][]
}

/** It expects that what the cluster had when it last settled stays. */
export class StateChecker implements Checker {
  readonly #cluster: StateCluster
  readonly #addresses = new Map<string, string>()
  readonly #services = new Set<string>()
  /** A task with a volume is never replaced on another node, so nothing but its host's power may end it. */
  readonly #databases = new Map<Host, FakeProcess>()

  constructor(cluster: StateCluster) {
    this.#cluster = cluster
  }

  close(): void {}

  async check({ host, words }: Outcome): Promise<string[]> {
    const cluster = this.#cluster
    if (words[0] === '!power-off') this.#databases.delete(host)
    if (words[0] === 'service' && words[1] === 'rm') {
      if (!cluster.isDeposed(host)) this.#services.delete(words[2]!)
      // Until it hears of the new cluster, a node obeys the deposed managers.
      else for (const one of cluster.hosts) if (cluster.isDeposed(one)) this.#databases.delete(one)
    }
    const violations = [...this.#databases].filter(([one, task]) => !one.processes.includes(task))
      .map(([{ name }]) => `task stopped: the task with the volume on ${name} has ended`)
    // Requests take time, and other steps must follow each other at once.
    const hasWaited = words[0] === '!join' || (words[0] === '!wait' && Number(words[1]) >= 1)
    if (hasWaited || words[0] === '!settle') violations.push(...await this.#checkAddresses())
    if (words[0] !== '!settle') return violations
    if (cluster.unsettled !== null) return [...violations, `no recovery: ${cluster.unsettled}`]
    const names = cluster.view.services.map(({ name }) => name).filter(name => !OBJECTS.includes(name))
    await this.#remember(names)
    return [
      ...[...this.#services].filter(name => !names.includes(name)).map(name => `service lost: ${name} is gone`),
      ...cluster.clients.violations.map(text => `not linearizable: ${text}`),
      ...violations,
    ]
  }

  async #checkAddresses(): Promise<string[]> {
    const violations: string[] = []
    for (const host of this.#cluster.members.filter(({ isUp }) => isUp)) {
      for (const [holder, address] of await addressesOn(host).catch(() => [])) {
        const before = this.#addresses.get(holder) ?? address
        if (before !== address)
          violations.push(`address changed: ${holder} from ${before} to ${address} on ${host.name}`)
      }
    }
    return violations
  }

  async #remember(services: readonly string[]): Promise<void> {
    for (const name of services) this.#services.add(name)
    this.#addresses.clear()
    for (const host of this.#cluster.members) {
      for (const [holder, address] of await addressesOn(host)) this.#addresses.set(holder, address)
      for (const task of host.processes) if (volumesOf(task).length > 0) this.#databases.set(host, task)
    }
  }
}
