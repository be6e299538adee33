// Runs program.ts on a host of a lab, and evaluates expressions in it.
import { join } from 'node:path'
import type { Lab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'

const PROGRAM = join(import.meta.dirname, 'program.ts')
const FAULTS = join(import.meta.dirname, 'thread-faults.ts')

export class Program {
  readonly running: Running
  #results = 0

  constructor(lab: Lab, node: string, ...wrapper: string[]) {
    this.running = lab.start(node, ...wrapper, process.execPath, '--import', FAULTS, PROGRAM,
      `192.168.56.1${node.at(-1)}`)
  }

  /** Rejects with the error's code and message. */
  async run(expression: string): Promise<any> {
    const index = this.#results++
    this.running.write(`${expression.replaceAll('\n', ' ')}\n`)
    const line = await until(expression, () => {
      if (this.running.stderr !== '') throw new Error(this.running.stderr)
      return this.running.stdout.split('\n').slice(0, -1)[index]
    }, 120_000)
    const { error, value } = JSON.parse(line)
    if (error !== undefined) throw new Error(`${error.code}: ${error.message}`)
    return value
  }

  until(expression: string): Promise<any> {
    return until(expression, () => this.run(expression))
  }

  async kill(): Promise<void> {
    this.running.write("process.kill(process.pid, 'SIGKILL')\n")
    await this.running.exited()
  }
}
