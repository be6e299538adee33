// Keeps many TCP connections and UDP flows open from several clients (flow-peer.ts), and checks them on request.
import { join } from 'node:path'
import { sized } from '../../src/base/sizes.test-kit.ts'
import type { Report, Target } from './flow-peer.ts'
import type { Running } from './running.ts'
import { DEADLINE_MS, until } from './wait.ts'

export const FLOW_PEER = join(import.meta.dirname, 'flow-peer.ts')
export const TCP_CONNECTIONS = Number(process.env['CONNECTIONS'] ?? sized(360, 1000))
export const UDP_FLOWS = Math.ceil(TCP_CONNECTIONS / 10)

export type FlowClient = Readonly<{
  name: string
  /** Starts flow-peer.ts with these arguments. */
  start(...words: string[]): Running
  targets: readonly Omit<Target, 'tcp' | 'udp'>[]
}>

export class OpenFlows {
  readonly #clients: readonly Readonly<{ name: string; peer: Running }>[]
  #checks = 0

  /** Divides the flows evenly among the targets of all clients. */
  constructor(clients: readonly FlowClient[]) {
    const count = clients.flatMap(({ targets }) => targets).length
    let index = 0
    const withShare = (target: FlowClient['targets'][number]): Target => {
      const share = (total: number) => Math.floor((total + index) / count)
      const shared = { ...target, tcp: share(TCP_CONNECTIONS), udp: share(UDP_FLOWS) }
      index += 1
      return shared
    }
    this.#clients = clients.map(({ name, start, targets }) =>
      ({ name, peer: start('client', JSON.stringify(targets.map(withShare))) }))
  }

  /**
   * Waits until every flow, and a new connection to each target, has exchanged a message.
   * @returns the totals of working flows, and the fewest backends that a target's flows lead to
   * @throws if any flow has failed since it was opened
   */
  async check(when: string): Promise<{ tcp: number; udp: number; fewestBackends: number }> {
    const line = this.#checks++
    const reports = await Promise.all(this.#clients.map(async ({ name, peer }) => {
      peer.write('check\n')
      const text = await until(`${name} reports ${when}`, () => {
        if (peer.stderr !== '') throw new Error(`${name}, ${when}: ${peer.stderr}`)
        return peer.stdout.split('\n').slice(0, -1)[line]
      }, 4 * DEADLINE_MS)
      return { name, ...JSON.parse(text) as Report }
    }))
    const faults = reports.flatMap(report => report.faults.map(fault => `${report.name}: ${fault}`))
    if (faults.length > 0) {
      const kinds = [...Map.groupBy(faults, fault => fault)].map(([fault, all]) => `${all.length} x ${fault}`)
      throw new Error(`${faults.length} flows failed ${when}:\n${kinds.slice(0, 20).join('\n')}`)
    }
    const total = (protocol: 'tcp' | 'udp') => reports.reduce((sum, report) => sum + report[protocol], 0)
    return { tcp: total('tcp'), udp: total('udp'),
      fewestBackends: Math.min(...reports.flatMap(({ backends }) => Object.values(backends))) }
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map(({ peer }) => peer.stop()))
  }
}
