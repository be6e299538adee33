// The test of a program that configures the same host as tapmesh. It starts before tapmesh on node1, and after it on
// node2. After each step, the host's own server has lost no connection, and the traffic of both programs passes.
import type { Test } from 'tap'
import { type Lab, useLab } from '../harness/lab.ts'
import type { Needs } from '../harness/needs.ts'
import { NO_RECONCILING } from '../harness/underlay.ts'
import { Connections, type Path, reach, startEchoServer, withPort } from './echo.ts'
import { addressesOf, HOST_PORT, removeWorkload, startWorkload } from './workload.ts'

export type Step = Readonly<{
  name: string
  run(t: Test): Promise<unknown>
  /** The program's firewall may block tapmesh afterward. Then the fix that doctor prints must work. */
  mayBlock?: boolean
  /** The step breaks the program's own traffic, also on a host without tapmesh. */
  breaksItself?: boolean
}>

export type Neighbor = Readonly<{
  start: Step
  /** Reloads, restarts and flushes. The last one leaves the program running. */
  steps: readonly Step[]
  /** The program's own traffic. */
  paths(): Promise<Path[]>
  /** Paths to tapmesh's published port, or from its task, that exist only while the program runs. */
  tapmeshPaths?(task: string): Path[]
  stop(): Promise<unknown>
}>

const ORDERS = ['before', 'after'] as const
/** If tapmesh's traffic does not pass by then, doctor is consulted. */
const BEFORE_DOCTOR_MS = 1000

/** The periodic repair is off, so only the kernel's notifications can explain a repair. */
export const useSharedHosts = ({ tools = [], ...needs }: Needs): Lab =>
  useLab({
    nodes: ORDERS.length,
    daemons: false,
    ipv6: true,
    timers: NO_RECONCILING,
    needs: { ...needs, tools: ['python3', 'nft', ...tools] },
  })

export function flushRuleset(lab: Lab, node: string): Step {
  return { name: 'nft flush ruleset', run: () => lab.out(node, 'nft', 'flush', 'ruleset') }
}

export function testNeighbor(lab: Lab, name: string, neighborOn: (node: string) => Neighbor): void {
  for (const [index, order] of ORDERS.entries()) {
    const node = lab.nodes[index]!
    lab.test(`${name} starts ${order} tapmesh`, async t => {
      const neighbor = neighborOn(node)
      const servers = await Promise.all([node, 'inet'].map(host => startEchoServer(lab, host, HOST_PORT)))
      const host = new SharedHost(lab, node, neighbor)
      t.teardown(() => Promise.all([host.close(), ...servers.map(server => server.stop())]))
      for (const step of host.stepsIn(order)) if (!await host.check(t, step)) break
    })
  }
}

class SharedHost {
  readonly #lab: Lab
  readonly #node: string
  readonly #neighbor: Neighbor
  readonly #connections: Connections
  #hasNeighbor = false
  #workload: Awaited<ReturnType<typeof startWorkload>> | null = null

  constructor(lab: Lab, node: string, neighbor: Neighbor) {
    this.#lab = lab
    this.#node = node
    this.#neighbor = neighbor
    this.#connections = new Connections(lab, [
      { from: 'client', to: withPort(HOST_PORT, ...addressesOf(node)) },
      { from: node, to: withPort(HOST_PORT, '127.0.0.1', '::1', ...addressesOf(node)) },
    ], 'watch')
  }

  stepsIn(order: 'before' | 'after'): Step[] {
    const [lab, node, { start, steps }] = [this.#lab, this.#node, this.#neighbor]
    const neighborStarts: Step = {
      ...start,
      run: async t => {
        await start.run(t)
        this.#hasNeighbor = true
      },
    }
    const tapmeshStarts: Step = {
      name: 'tapmesh starts',
      mayBlock: order === 'before' && start.mayBlock === true,
      run: async () => {
        await lab.daemon(node, 'start')
        this.#workload = await startWorkload(lab, node)
      },
    }
    return [
      { name: 'the host is idle', run: async () => {} },
      ...order === 'before' ? [neighborStarts, tapmeshStarts] : [tapmeshStarts, neighborStarts],
      ...steps,
      {
        name: 'the last port and task of tapmesh are removed',
        run: async () => {
          await removeWorkload(lab, node)
          this.#workload = null
        },
      },
      { name: 'tapmesh stops', run: () => lab.daemon(node, 'stop') },
    ]
  }

  /** Runs the step. @returns whether all traffic passes; if not, later steps would only wait for their timeouts */
  async check(t: Test, step: Step): Promise<boolean> {
    await step.run(t)
    const ownPaths = this.#hasNeighbor && step.breaksItself !== true ? this.#neighbor.paths() : Promise.resolve([])
    const [tapmesh, neighbor, host] = await Promise.all([
      this.#tapmeshFailures(t, step),
      ownPaths.then(async paths => (await reach(this.#lab, paths)).failures),
      this.#connections.failures(),
    ])
    return t.same({ tapmesh, neighbor, host }, { tapmesh: [], neighbor: [], host: [] }, step.name)
  }

  async close(): Promise<void> {
    await this.#connections.close()
    if (this.#hasNeighbor) await this.#neighbor.stop()
  }

  async #tapmeshFailures(t: Test, { mayBlock = false, name }: Step): Promise<readonly string[]> {
    if (this.#workload === null) return []
    const { egress, ports } = this.#workload
    const paths = [...ports, egress, ...this.#hasNeighbor ? this.#neighbor.tapmeshPaths?.(egress.from) ?? [] : []]
    let result = await reach(this.#lab, paths, mayBlock ? BEFORE_DOCTOR_MS : undefined)
    if (mayBlock && result.failures.length > 0) {
      await this.#runDoctorsFixes(t)
      result = await reach(this.#lab, paths)
    }
    if (result.failures.length === 0) t.comment(`${name}: ports and egress work after ${result.elapsedMs} ms`)
    return result.failures
  }

  async #runDoctorsFixes(t: Test): Promise<void> {
    const { checks } = await this.#lab.client(this.#node).doctor()
    for (const { mend, text } of checks.find(({ name }) => name === 'firewall')!.findings) {
      t.comment(`doctor: ${text}\n${mend}`)
      await this.#lab.sh(this.#node, mend)
    }
  }
}
