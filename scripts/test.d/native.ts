// Runs node-tap files in one process, and reports the results and the time of each file.
import { type FileTime, type JobContext, ROOT, runProgram } from './program.ts'
import { type Result, TapReader } from './tap.ts'

const RUN_FILES = `${ROOT}/native-tests/harness/run-files.ts`
const FILE_START = /^# file: (\d+) (.*)$/

/** `kernel` is a target of scripts/guest. */
export type NativeContext = JobContext & Readonly<{ timeoutSeconds: number; kernel?: string | null }>

/** Reads the output of one file as a subtest with the file's name. */
class FileOutput {
  readonly #file: string
  readonly #name: string
  readonly #startMs: number
  readonly #onResult: (result: Result) => void
  readonly #reader: TapReader
  #hasFailed = false

  constructor(file: string, startMs: number, onResult: (result: Result) => void) {
    const name = file.replace(/^native-tests\//, '')
    this.#file = file
    this.#name = name
    this.#startMs = startMs
    this.#onResult = onResult
    // The file is a result of its own only if it has no tests, or if it failed outside of them.
    this.#reader = new TapReader('nested',
      result =>
        onResult(
          result.name === name && result.outcome === 'passed' ? { name, outcome: 'failed', text: 'ran no test' }
            : result,
        ))
    this.#reader.line(`# Subtest: ${name}`)
  }

  line(text: string): void {
    this.#hasFailed ||= text.startsWith('not ok')
    this.#reader.line(`    ${text}`)
  }

  /** @param problem how the process failed, if it did */
  end(problem: string | null, endMs: number): FileTime {
    this.#reader.line(`${this.#hasFailed ? 'not ok' : 'ok'} 1 - ${this.#name}`)
    this.#reader.end()
    if (problem !== null) this.#onResult({ name: this.#name, outcome: 'failed', text: problem })
    return { name: this.#file, seconds: (endMs - this.#startMs) / 1000 }
  }
}

export async function runNative(files: readonly string[], context: NativeContext): Promise<FileTime[]> {
  const { kernel = null, onResult, timeoutSeconds } = context
  const env = { ...context.env, TAP_TIMEOUT: String(timeoutSeconds) }
  const node = kernel === null ? [process.execPath] : [`${ROOT}/scripts/guest`, 'run', kernel, '--', 'env',
    ...Object.entries(env).map(([name, value]) => `${name}=${value}`), 'node']
  const times: FileTime[] = []
  let current = files[0]!
  let output = new FileOutput(current, Date.now(), onResult)
  let sawFailure = false
  const { problem, stderr } = await runProgram([...node, RUN_FILES, ...files], {
    ...context,
    env,
    // tap's own timeout comes first, because it names the test.
    timeoutMs: (timeoutSeconds + 60) * 1000,
    onLine: line => {
      const [, startMs, next = current] = FILE_START.exec(line) ?? []
      sawFailure ||= line.startsWith('not ok')
      if (next === current) return output.line(line)
      times.push(output.end(null, Number(startMs)))
      current = next
      output = new FileOutput(current, Number(startMs), onResult)
    },
  })
  const notRun = files.slice(files.indexOf(current) + 1)
  const isExplained = notRun.length === 0 && (problem === null || (sawFailure && stderr === ''))
  const unexplained = [problem ?? 'ended early', ...notRun.map(file => `${file} did not run`), stderr].join('\n').trim()
  return [...times, output.end(isExplained ? null : unexplained, Date.now())]
}
