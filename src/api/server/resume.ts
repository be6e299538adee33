// The first stage of `tapmesh daemon`: forwarding resumes before the command line and the control plane are loaded.
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { Forwarding } from '../../daemon/network/restart/forwarding.ts'
import { runStandby } from '../../daemon/network/restart/standby.ts'

const DEFAULT_CONFIG = '/etc/tapmesh/tapmesh.yaml'
const DEFAULT_RUN = '/run/tapmesh'

let started: Promise<Forwarding> | undefined

/** Later calls return the result of the first. The caller stops it. */
export function resumeForwarding(configPath: string | undefined): Promise<Forwarding> {
  return started ??= (async () => {
    nameProcess('tapmesh')
    const forwarding = new Forwarding(configPath === undefined ? null : resolve(configPath))
    await forwarding.resumeEarly(guessRunDirectory(readOrEmpty(configPath ?? DEFAULT_CONFIG)))
    return forwarding
  })()
}

/** `tapmesh _standby DIRECTORY`. The daemon that started it logs its error. */
export async function standBy(directory: string): Promise<void> {
  nameProcess('tapmesh-standby')
  process.stderr.on('error', () => {})
  await runStandby(directory).catch((error: Error) => {
    process.stderr.write(`${error.message}\n`)
    process.exitCode = 1
  })
}

/** `paths.run`, without loading the parser and the schema. A wrong guess only delays the resumption. */
export function guessRunDirectory(configText: string): string {
  return /^[^#\n]*?\brun["']?\s*:\s*["']?(\/[^\s"',}]*)/m.exec(configText)?.[1] ?? DEFAULT_RUN
}

function readOrEmpty(path: string): string {
  try {
    // A pipe can be read only once.
    return statSync(path).isFile() ? readFileSync(path, 'utf8') : ''
  } catch {
    return ''
  }
}

/** What pgrep, killall and top show; Node calls itself node-MainThread. The command line stays as it is. */
function nameProcess(name: string): void {
  try {
    writeFileSync('/proc/self/comm', name)
  } catch {
    // Without /proc no other process reads it either.
  }
}
