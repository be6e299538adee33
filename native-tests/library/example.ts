// Runs examples/vip.ts, or a copy of it beside an installed package, on every host of a lab without daemons.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import type { Lab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'

const KEY_FILE = '/run/overlay.key'

/** Resolves when all hosts are ready. */
export async function startExample(lab: Lab, path: string): Promise<Running[]> {
  const key = randomBytes(32)
  const start = async (node: string, index: number): Promise<Running> => {
    writeFileSync(lab.path(node, KEY_FILE), key, { mode: 0o600 })
    // The shell prints the PID within the host, which the program then takes over.
    const running = lab.start(node, 'sh', '-c', 'echo $$ && exec "$@"', 'sh', process.execPath, path, KEY_FILE,
      `192.168.56.${11 + index}`, '192.168.56.11', '192.168.56.12')
    let hasEnded = false
    void running.ended.then(() => hasEnded = true)
    await until(`the example is ready on ${node}`, () => hasEnded || running.stdout.includes('ready:'))
    if (hasEnded) throw new Error(`the example has ended on ${node}: ${running.stdout}${running.stderr}`)
    return running
  }
  return Promise.all(lab.nodes.map(start))
}

export async function signalExample(lab: Lab, node: string, running: Running, signal: string): Promise<number> {
  await lab.sh(node, `kill -${signal} ${Number.parseInt(running.stdout)}`)
  return running.exited()
}

/**
 * Waits until consecutive requests from a namespace to the VIP go to `hosts` in turn, for three rounds. It tries again
 * because on a busy machine a host can be doubtful for a moment, and then misses its turn.
 */
export async function untilRoundRobin(lab: Lab, node: string, namespace: string,
  hosts: readonly string[]): Promise<string[]> {
  const urls = Array<string>(3 * hosts.length).fill('http://10.9.0.100/')
  return until(`requests from ${node} alternate between ${hosts.join(', ')}`, async () => {
    const { stdout } = await lab.run(node, 'ip', 'netns', 'exec', namespace, 'curl', '-s', '--fail-early', '-m', '5',
      '-H', 'Connection: close', ...urls)
    const names = stdout.trim().split('\n')
    const round = names.slice(0, hosts.length)
    const isInTurn = names.length === urls.length && names.every((name, n) => name === round[n % round.length])
    return isInTurn && String(round.toSorted()) === String(hosts) && names
  })
}
