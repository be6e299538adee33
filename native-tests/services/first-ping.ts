// A new service as a client task sees it.
import type { Lab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

/**
 * Creates a service in "mynet" on node1, while the task "client-node2" keeps pinging its name.
 * @returns milliseconds from the command to the first reply
 */
export async function createUntilPinged(lab: Lab, name: string): Promise<number> {
  const pinging = lab.start('node2', 'tapmesh', 'exec', 'client-node2', '--', 'bash', '-c',
    `echo ready; until ping -c1 -W1 ${name} >/dev/null 2>&1; do :; done; date +%s%3N`)
  await until('the client is pinging', () => pinging.stdout.includes('ready'))
  const beganMs = Date.now()
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', name, '--network', 'mynet', '--', 'sleep', '10000')
  return Number(await until(`${name} replies`, () => /\d{13}/.exec(pinging.stdout)?.[0])) - beganMs
}
