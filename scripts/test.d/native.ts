// Runs node-tap files in one process, and reports the results and the time of each file.
import { ROOT, runProgram } from './program.ts'
import { type Result, TapReader } from './tap.ts'

const RUN_FILES = `${ROOT}/native-tests/harness/run-files.ts`
const FILE_START = /^# file: (\d+) (.*)$/

export type FileReport = Readonly<{ name: string; seconds: number; results: readonly Result[] }>

/** Reads the output of one file as a subtest with the file's name. */
class FileOutput {
  readonly #name: string
  readonly #startMs: number
  readonly #results: Result[] = []
  readonly #reader = new TapReader('nested', result => this.#results.push(result))
  #hasFailed = false

  constructor(file: string, startMs: number) {
    this.#startMs = startMs
    this.#name = file.replace(/^native-tests\//, '')
    this.#reader.line(`# Subtest: ${this.#name}`)
  }

  line(text: string): void {
    this.#hasFailed ||= text.startsWith('not ok')
    this.#reader.line(`    ${text}`)
  }

  /** @param problem how the process failed, if it did */
  end(problem: string | null, endMs: number): FileReport {
    const name = this.#name
    this.#reader.line(`${this.#hasFailed ? 'not ok' : 'ok'} 1 - ${name}`)
    this.#reader.end()
    // The file is a result of its own only if it has no tests, or if it failed outside of them.
    const results = this.#results.map((result): Result => result.name === name && result.outcome === 'passed'
      ? { name, outcome: 'failed', text: 'ran no test' } : result)
    if (problem !== null) results.push({ name, outcome: 'failed', text: problem })
    return { name, seconds: (endMs - this.#startMs) / 1000, results }
  }
}

export async function runNative(files: readonly string[], timeoutSeconds: number, onFile: (report: FileReport) => void,
  env: Readonly<Record<string, string>> = {}): Promise<void> {
  let current = files[0]!
  let output = new FileOutput(current, Date.now())
  let sawFailure = false
  const { problem, stderr } = await runProgram([process.execPath, RUN_FILES, ...files], {
    // tap's own timeout comes first, because it names the test.
    timeoutMs: (timeoutSeconds + 60) * 1000,
    env: { ...env, TAP_TIMEOUT: String(timeoutSeconds) },
    onLine: line => {
      const [, startMs, next = current] = FILE_START.exec(line) ?? []
      sawFailure ||= line.startsWith('not ok')
      if (next === current) return output.line(line)
      onFile(output.end(null, Number(startMs)))
      current = next
      output = new FileOutput(current, Number(startMs))
    },
  })
  const notRun = files.slice(files.indexOf(current) + 1)
  const isExplained = notRun.length === 0 && (problem === null || (sawFailure && stderr === ''))
  onFile(output.end(isExplained ? null
    : [problem ?? 'ended early', ...notRun.map(file => `${file} did not run`), stderr].join('\n').trim(), Date.now()))
}
