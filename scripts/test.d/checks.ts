// The checks of the source: linters, formatter and type checker.
import { filesIn, read } from '../conventions/files.ts'
import { type JobContext, npmProgram, runProgram } from './program.ts'
import { EXEMPT_LIST, findingsIn, scriptsAmong, SHELLCHECK } from './shell.ts'

const TIMEOUT_MS = 10 * 60_000
const TSC = [npmProgram('tsc'), '--noEmit', '--pretty', 'false']
const COMMANDS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  lint: [[npmProgram('oxlint'), '--deny-warnings']],
  format: [['scripts/format', '--check']],
  // The web UI is a project of its own: only it may use the browser's types.
  types: [TSC, [...TSC, '--project', 'src/api/ui/page']],
}

async function problemsOf(commands: readonly (readonly string[])[], context: JobContext): Promise<string[]> {
  for (const command of commands) {
    const lines: string[] = []
    const { problem, stderr } = await runProgram(command, { ...context, timeoutMs: TIMEOUT_MS,
      onLine: line => lines.push(line) })
    if (problem !== null) return [...lines, stderr, problem]
  }
  return []
}

async function shellProblems(paths: readonly string[], context: JobContext): Promise<string[]> {
  const exempt = read(EXEMPT_LIST).split('\n').filter(line => /^[^#]/.test(line))
  const lines: string[] = []
  const { problem, stderr } = await runProgram([...SHELLCHECK, ...scriptsAmong(paths, read)], { ...context,
    timeoutMs: TIMEOUT_MS, onLine: line => lines.push(line) })
  return [
    ...exempt.filter(path => !paths.includes(path)).map(path =>
      `${path} does not exist; remove it from ${EXEMPT_LIST}`
    ),
    ...findingsIn(lines, exempt),
    // Code 1 means that there are findings, which may all be exempt.
    ...problem === null || (problem === 'exited with code 1' && lines.length > 0) ? [] : [stderr, problem],
  ]
}

export async function runChecks(context: JobContext): Promise<void> {
  const report = (name: string, problems: readonly string[]): void =>
    context.onResult({ name, outcome: problems.length === 0 ? 'passed' : 'failed', text: problems.join('\n').trim() })
  for (const [name, commands] of Object.entries(COMMANDS)) report(name, await problemsOf(commands, context))
  report('shellcheck', await shellProblems(filesIn(), context))
}
