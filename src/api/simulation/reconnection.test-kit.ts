// Scripted absences of whole daemons, in simulated time.
import { cpSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import type { ExecutionContext } from 'ava'
import { systemClock } from '../../base/clock.ts'
import { loadIdentity } from '../../cluster/identity/files.ts'
import type { Identity } from '../../cluster/identity/identity.ts'
import { decodeRing, noticeOf } from '../../cluster/identity/keyring.ts'
import { MESH_PORT } from '../../cluster/mesh/address.ts'
import { dial } from '../../cluster/rpc/dial.ts'
import { isRefused } from '../../cluster/rpc/protocol.ts'
import { Cluster } from './cluster.test-kit.ts'
import { Host } from './host.test-kit.ts'
import { heal, split } from './network.test-kit.ts'
import { seedRandomness, simulateTime } from './time.test-kit.ts'

export const identityOf = ({ config }: Host): Identity => loadIdentity(config.paths.state)!
export const keysOf = ({ config }: Host): string =>
  noticeOf(decodeRing(readFileSync(`${config.paths.state}/identity/keyring`, 'utf8'))!).digest

export const partition = (...sides: [Host[], Host[]]): void =>
  split(...sides.map(side => side.map(({ address }) => address)) as [string[], string[]])

export async function run(host: Host, command: string): Promise<string> {
  const { code, stderr, stdout } = await host.tapmesh(command.split(' '))
  if (code !== 0) throw new Error(`${host.name}: ${command}: ${stderr}`)
  return stdout + stderr
}

export const doctor = async (host: Host): Promise<string> => (await host.tapmesh(['doctor'])).stdout

/** Also waits until the old keys no longer decrypt. */
export async function remove(manager: Host, { name }: Host): Promise<void> {
  await run(manager, `node rm -f ${name}`)
  await delay(15_000)
}

/** "served", or the reason of the refusal. */
export function requestKeys(own: Identity, { address: host }: Host, call: 'keys' | 'ring' = 'keys'): Promise<string> {
  const options = { own, authorityDigest: own.authority.digest, clock: systemClock, version: '0.3.0' }
  return dial({ ...options, target: { host, port: MESH_PORT } }, async line => {
    const response = await line.exchange(call, {})
    return isRefused(response) ? response.reason : 'served'
  })
}

export class Scenario extends Cluster {
  readonly #copies: Host[] = []

  /** node1 is a manager. @param roles of the other hosts; null: it does not join */
  static async open(t: ExecutionContext, ...roles: ('manager' | 'worker' | null)[]): Promise<Scenario> {
    const restorers = [simulateTime(), seedRandomness(1)]
    const scenario = new Scenario(1 + roles.length)
    t.teardown(() => scenario.close().finally(() => restorers.forEach(restore => restore())))
    await scenario.open()
    for (const [n, role] of roles.entries()) if (role !== null) await scenario.add(scenario.hosts[n + 1]!, role)
    await scenario.untilWhole(...scenario.hosts.filter(({ id }) => id !== ''))
    return scenario
  }

  async add(host: Host, role: string): Promise<void> {
    const first = this.hosts[0]!
    await run(host, `join --token ${(await run(first, `join-token -q ${role}`)).trim()} ${first.address}`)
    host.id = (await host.client.cluster())!.nodeId
  }

  /** A host with the same disk and another address. */
  copy({ config, id, name }: Host): Host {
    const copy = new Host(this.pathOf(`copy${this.#copies.length}`), name)
    cpSync(config.paths.state, copy.config.paths.state, { recursive: true })
    this.#copies.push(Object.assign(copy, { id }))
    return copy
  }

  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    if (!await this.eventually(holds)) throw new Error(`timed out waiting for ${what}`)
  }

  /** These hosts see each other under their original IDs, and have the same tables. */
  untilWhole(...hosts: Host[]): Promise<void> {
    return this.until(`a cluster of ${hosts.map(({ name }) => name)}`, async () => {
      const digests = new Set<string>()
      for (const { client } of hosts) {
        const ready = (await client.nodes()).filter(({ status }) => status === 'Ready').map(({ id }) => id)
        if (!hosts.every(({ id }) => ready.includes(id)) || (await client.cluster())!.state !== 'current') return false
        digests.add((await client.tables()).map(({ digest }) => digest).join())
      }
      return digests.size === 1
    })
  }

  untilDown({ client }: Host, { id, name }: Host): Promise<void> {
    return this.until(`${name} to be down`, async () => (await client.node(id)).status === 'Down')
  }

  /** `next` becomes the only manager, and node1 is removed. */
  async replaceManager(next: Host): Promise<void> {
    const first = this.hosts[0]!
    await run(first, `node promote ${next.name}`)
    await run(next, 'node demote node1')
    await first.stop()
    await remove(next, first)
  }

  override async close(): Promise<void> {
    heal()
    for (const copy of this.#copies) await copy.powerOff()
    await super.close()
  }
}
