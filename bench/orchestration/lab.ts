// The namespace lab of a benchmark.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { exec } from '../../src/base/exec.ts'
import { BenchError } from '../common/error.ts'
import { ROOT } from '../tunnel/tapmesh.ts'

/** The first run downloads the engine. */
const COMMAND_TIMEOUT_MS = 15 * 60_000

export async function run(argv: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await exec(argv, COMMAND_TIMEOUT_MS)
  if (code !== 0) throw new BenchError(`${argv.join(' ')}: exit code ${code}: ${stderr.trim()}`)
  return stdout.trim()
}

export class Lab {
  readonly #name = `b${process.pid.toString(36)}`

  /** Runs scripts/lab. @param tree whose daemons it starts */
  async script(words: readonly string[], tree = ROOT): Promise<void> {
    await run([join(tree, 'scripts/lab'), ...words, '--name', this.#name])
  }

  /** The first process of a node, from which all its other processes descend. Without a node, that of the lab. */
  pidOf(node = ''): number {
    return parseInt(readFileSync(`/run/tapmesh-lab/${this.#name}/${node}/init`, 'utf8'))
  }

  logOf(node: string): string {
    return readFileSync(`/run/tapmesh-lab/${this.#name}/${node}/daemon.log`, 'utf8')
  }

  async setCable(node: string, state: 'up' | 'down'): Promise<void> {
    await this.link('set', 'dev', node, state)
  }

  /** Runs `ip link` among the switches, whose ports have the names of the nodes. */
  async link(...words: string[]): Promise<void> {
    await run(['nsenter', '--target', String(this.pidOf()), '--net', 'ip', 'link', ...words])
  }
}
