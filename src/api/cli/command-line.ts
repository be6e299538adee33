// The command line: runs the command that its words ask for.
import { type Command, CommanderError } from 'commander'
import { withoutDockerWords } from './docker-words.ts'
import { reportFailure } from './failure.ts'
import { makeProgram, type Row, VERSION_REQUESTED } from './program.ts'

/** Shells ask it. It reads all of the program, which therefore does not name it. */
const COMPLETE: Row = ['__complete', 'Print completions for a command line',
  () => import('./completion/complete.ts')]
/** bin/tapmesh-plugin asks it. */
const PLUGIN: Row = ['_plugin', 'Handle a container engine plugin call', () => import('./host/plugin.ts')]
const KUBERNETES: Row = ['_kubernetes', 'Run the agent of the Kubernetes DaemonSet',
  () => import('../kubernetes/command.ts')]
/** The jobs of `tapmesh migrate` run it. */
const MIGRATE: Row = ['_migrate', 'Run a step of a migration on this node', () => import('./migrate/node/agent.ts')]

/** Runs one command line, and returns its exit code. */
export async function runCommandLine(typed: string[]): Promise<number> {
  const words = withoutDockerWords(typed)
  let asked: Command | null = null
  const program = makeProgram({ more: [COMPLETE, PLUGIN, KUBERNETES, MIGRATE], onAsked: command => (asked = command) })
  try {
    // "help X" is "X --help": the hook that loads a command does not run for commander's own help.
    const helpFirst = words[0] === 'help' ? [...words.slice(1), '--help'] : words
    await program.parseAsync(helpFirst, { from: 'user' })
    return 0
  } catch (error) {
    if (error instanceof CommanderError && error.code === VERSION_REQUESTED) {
      process.stdout.write(`${(await import('./version.ts')).versionLine()}\n`)
    }
    return reportFailure(error, asked ?? program)
  }
}
