// Entry of the `tapmesh` command.
import { runCommandLine } from './command-line.ts'
import { guardOutput } from './output.ts'

guardOutput()
void runCommandLine(process.argv.slice(2)).then(exitCode => {
  // A command that succeeds may have set an exit code itself.
  if (exitCode !== 0) process.exitCode = exitCode
})
