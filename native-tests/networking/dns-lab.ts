// What the DNS tests share: a network "demo" with a task "util" on each node, and lookups from inside tasks.
import { join } from 'node:path'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import { untilEqual } from '../harness/cluster.ts'
import { type Deployment, deployNetwork, untilBalanced } from '../harness/deploy.ts'
import type { Lab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'
import { deployStable } from './converged.ts'

/** The name server in the resolv.conf of every host. */
export const INET = '198.51.100.8'
export const SLEEP: string[] = ['sleep', '10000']
/** One query, and a long wait for its response. */
export const PATIENT: readonly string[] = ['+tries=1', '+time=60']

export class DnsLab {
  readonly #lab: Lab

  constructor(lab: Lab) {
    this.#lab = lab
  }

  async setUp(options: { ipv6?: boolean } = {}): Promise<void> {
    await deployNetwork(this.#lab, 'demo', options)
    await Promise.all(this.#lab.nodes.map(node => this.#lab.runTask(node, 'util', 'demo', ...SLEEP)))
    await untilEqual(this.#lab)
  }

  /** @param words the arguments of name-server.ts */
  async startNameServer(host: string, ...words: string[]): Promise<Running> {
    const server = this.#lab.start(host, process.execPath, join(import.meta.dirname, 'name-server.ts'), ...words)
    await until(`the name server on ${host} is ready`, () => server.stdout.includes('ready'))
    return server
  }

  /** Runs a command with the task's network, host name and resolv.conf, as `tapmesh exec` does. */
  inTask = async (node: string, task: string, ...command: string[]): Promise<ExecResult> => {
    const { pid } = await this.#lab.task(node, task)
    return this.#lab.run(node, 'env', 'RES_OPTIONS=timeout:30', 'nsenter', '-t', String(pid), '-n', '-u', '-m', '--',
      ...command)
  }

  outOf = async (node: string, task: string, ...command: string[]): Promise<string> =>
    (await this.inTask(node, task, ...command)).stdout.trim()

  digWhole = (node: string, ...words: string[]): Promise<string> =>
    this.outOf(node, 'util', 'dig', ...PATIENT, ...words)

  /** The data of the answer records, sorted. */
  dig = async (node: string, ...words: string[]): Promise<string[]> =>
    (await this.digWhole(node, '+short', ...words)).split('\n').filter(Boolean).sort()

  vipOf = async (name: string, node = 'node1'): Promise<string | undefined> => (await this.dig(node, name))[0]

  /** Waits until every node has the name. A query before that would be forwarded to the host's name server. */
  async untilKnown(name: string): Promise<void> {
    for (const node of this.#lab.nodes) {
      await until(`${node} knows ${name}`, async () =>
        (await this.#lab.client(node).dnsNames()).some(one => one.name === name && one.addresses.length > 0))
    }
  }

  /**
   * Waits until every node resolves tasks.NAME to `count` addresses.
   * @returns the addresses
   */
  async untilTasks(name: string, count: number): Promise<string[]> {
    for (const node of this.#lab.nodes) {
      await until(`${node} has ${count} tasks of ${name}`, async () =>
        (await this.#lab.client(node).dnsWhy({ name: `tasks.${name}`, task: 'util' })).answers.length === count)
    }
    return this.dig('node1', `tasks.${name}`)
  }

  /** A service in "demo" whose tasks only sleep. @returns the addresses of its tasks */
  async serve(service: Deployment): Promise<string[]> {
    await deployStable(this.#lab, { networks: [{ network: 'demo' }], command: SLEEP, ...service })
    // Until its VIP is allocated, the name of a service resolves to its tasks.
    await untilBalanced(this.#lab, service.name, 'demo', service.replicas ?? 1)
    return this.untilTasks(service.name, service.replicas ?? 1)
  }
}

/**
 * Compiles the program that resolves names with musl.
 * @returns its path
 */
export async function compileMuslLookup(directory: string): Promise<string> {
  const program = join(directory, 'lookup')
  const { code, stderr } = await exec(
    ['musl-gcc', '-static', '-O1', '-o', program, join(import.meta.dirname, 'musl-lookup.c')], 120_000)
  if (code !== 0) throw new Error(`musl-gcc: ${stderr}`)
  return program
}
