// A user's project outside the checkout, with the programs of programs/, and those programs running on lab hosts.
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import type { Lab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { addressOf } from '../harness/underlay.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { plain, ROOT } from './npm-installed.ts'

const PROGRAMS = join(import.meta.dirname, 'programs')
/** The longest step starts 100 processes on each of three hosts. */
const CHECKPOINT_MS = 15 * DEADLINE_MS
const STRICT = ['--strict', '--noUncheckedIndexedAccess', '--exactOptionalPropertyTypes']

/** A directory that is removed after the last test. */
export function useDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-library-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

export class UserProject {
  readonly directory: string
  /** The command that runs its programs. */
  runtime: readonly string[] = [process.execPath]

  /** @param specifier what its programs import the library as */
  constructor(parent: string, specifier: string) {
    this.directory = mkdtempSync(join(parent, 'project-'))
    this.write('package.json', JSON.stringify({ type: 'module', scripts: { runtime: 'node -p process.execPath' } }))
    for (const file of readdirSync(PROGRAMS)) {
      this.write(file, readFileSync(join(PROGRAMS, file), 'utf8').replaceAll("'tapmesh/overlay'", `'${specifier}'`))
    }
  }

  /** A project whose `tapmesh` is a working tree. */
  static linkedTo(parent: string, tree: string): UserProject {
    const project = new UserProject(parent, 'tapmesh/overlay')
    mkdirSync(project.path('node_modules'))
    symlinkSync(tree, project.path('node_modules/tapmesh'))
    return project
  }

  path(file: string): string {
    return join(this.directory, file)
  }

  write(file: string, text: string): void {
    writeFileSync(this.path(file), text)
  }

  /** Runs a command that must succeed. @returns its stdout */
  async run(...command: string[]): Promise<string> {
    const { code, stderr, stdout } = await plain('env', '-C', this.directory, ...command)
    if (code !== 0) throw new Error(`${command.join(' ')}: exit ${code}: ${stderr}${stdout}`)
    return stdout
  }

  async install(...words: string[]): Promise<void> {
    await this.run('npm', 'install', '--no-audit', '--no-fund', ...words)
  }

  /** The compiler's errors. It also checks the package's declarations. */
  async typeErrors(...files: string[]): Promise<string> {
    const { code, stderr, stdout } = await plain('env', '-C', this.directory, process.execPath,
      join(ROOT, 'node_modules/typescript/bin/tsc'), '--noEmit', ...STRICT, '--pretty', 'false', '--target', 'es2024',
      '--module', 'nodenext', '--allowImportingTsExtensions', '--typeRoots', join(ROOT, 'node_modules/@types'),
      '--types', 'node', ...files)
    return code === 0 ? '' : stdout || stderr
  }
}

/** Programs that share an overlay. */
export class Programs {
  readonly running: Running[] = []
  readonly #lab: Lab
  readonly #key = randomBytes(32)
  readonly #ended = new Set<Running>()

  constructor(lab: Lab) {
    this.#lab = lab
  }

  /** Starts a program on a host, without making it wait at checkpoints with the others. */
  startAlone(node: string, project: UserProject, file: string): Running {
    writeFileSync(this.#lab.path(node, '/run/overlay.key'), this.#key, { mode: 0o600 })
    return this.#lab.start(node, ...project.runtime, project.path(file), '/run/overlay.key', addressOf(node))
  }

  start(node: string, project: UserProject, file: string): void {
    const running = this.startAlone(node, project, file)
    this.running.push(running)
    void running.ended.then(() => this.#ended.add(running))
  }

  /** Waits until all programs are at the checkpoint. @returns their results */
  reach<Result>(checkpoint: string): Promise<Result[]> {
    const line = new RegExp(`^checkpoint ${checkpoint} (.*)\n`, 'm')
    return Promise.all(this.running.map(async (running, index) => {
      const result = await until(`program ${index + 1} reaches the checkpoint "${checkpoint}"`, () => {
        if (this.#ended.size === 0) return line.exec(running.stdout)?.[1]
        throw new Error(
          `a program has ended before "${checkpoint}": ${this.running.map(({ stderr }) => stderr).join('')}`,
        )
      }, CHECKPOINT_MS)
      return JSON.parse(result) as Result
    }))
  }

  resume(): void {
    for (const running of this.running) running.write('\n')
  }

  async pass<Result>(checkpoint: string): Promise<Result[]> {
    const results = await this.reach<Result>(checkpoint)
    this.resume()
    return results
  }

  /** Waits until the programs exit by themselves. @returns the exit code and stderr of those that have failed */
  async failures(): Promise<string[]> {
    const codes = await Promise.all(this.running.map(running => running.exited()))
    return this.running.flatMap(({ stderr }, n) => codes[n] === 0 && stderr === '' ? [] : `exit ${codes[n]}: ${stderr}`)
  }

  /** Frees the hosts after a failed test. */
  async kill(): Promise<void> {
    await Promise.all(this.running.map(running => running.stop('SIGKILL')))
  }
}
