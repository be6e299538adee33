// Repeatedly has the daemon predict a connection's backend, opens the connection, and compares. It runs as a program in
// a task, and takes the node's socket, the task's name, the service, the count and a seed. It prints one line of JSON.
import { connect, type Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { makeClient } from '../../src/api/client.ts'
import { makeRandom } from '../../src/base/prng.ts'
import type { Lab } from '../harness/lab.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

export type Foretold = { flows: number; wrong: string[]; backends: Record<string, number> }

const FIRST_PORT = 20_000
const LOOK_MS = 5

export async function foretell(lab: Lab, where: string, service: string, count: number, seed: number,
): Promise<Foretold> {
  const task = where.split('/')[1]!
  const text = await lab.out(where, process.execPath, import.meta.filename, '/run/tapmesh/tapmesh.sock', task, service,
    String(count), String(seed))
  return JSON.parse(text) as Foretold
}

/** A command for service tasks: sends its own address to each client, then waits until the client closes. */
export const ADDRESS_SERVER = ['python3', '-c', `
import socketserver
class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(self.request.getsockname()[0].encode() + b"\\n")
        self.request.recv(1)
class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 100
Server(("", 80), Handler).serve_forever()`]

/** Connects to port 80 from `localPort`, and returns the address of the backend. */
function ask(host: string, localPort: number): Promise<{ socket: Socket; address: string }> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port: 80, localPort })
    const late = setTimeout(() => socket.destroy(new Error('no answer in time')), DEADLINE_MS)
    socket.on('error', reject)
    socket.on('data', part => {
      clearTimeout(late)
      resolve({ socket, address: part.toString().trim() })
    })
  })
}

async function main([socketPath = '', task = '', service = '', count = '', seed = '']: string[]): Promise<void> {
  const client = makeClient({ socketPath })
  const random = makeRandom(Number(seed))
  const vip = (await client.balanced()).find(one => one.service === service && one.network === 'mynet')!.vip
  const open: Socket[] = []
  const result: Foretold = { flows: 0, wrong: [], backends: {} }
  /** Waits until the packet path counts as many open connections as this program has. */
  const settle = async (): Promise<void> => {
    const endMs = performance.now() + DEADLINE_MS
    for (;;) {
      const all = (await client.balanced()).find(one => one.service === service && one.network === 'mynet')!
      if (all.backends.reduce((sum, { active }) => sum + active, 0) === open.length) return
      if (performance.now() > endMs) throw new Error(`not ${open.length} connections are open`)
      await pause(LOOK_MS)
    }
  }
  let port = FIRST_PORT
  for (; result.flows < Number(count); result.flows++) {
    port += 1 + random() % 50
    const view = await client.whatIf({ packet: `tcp ${task}:${port} > ${service}:80`, network: 'mynet' })
    const thought = view.steps.at(-1)!.to
    const { address, socket } = await ask(vip, port)
    if (thought !== `${address}:80`) result.wrong.push(`${port}: ${thought}, not ${address}`)
    result.backends[address] = (result.backends[address] ?? 0) + 1
    open.push(socket)
    while (open.length > 0 && random() % 3 === 0) {
      const [old] = open.splice(random() % open.length, 1)
      const closed = new Promise(resolve => old!.once('close', resolve))
      old!.end()
      await closed
    }
    await settle()
  }
  for (const socket of open) socket.destroy()
  process.stdout.write(JSON.stringify(result))
}

if (import.meta.main) await main(process.argv.slice(2))
