// Makes the disk syncs of lab nodes slow, and observes a node meanwhile.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Lab } from './lab.ts'
import { until } from './wait.ts'

/** Each host has its own /run. */
const SWITCH = '/run/slow-sync'

/** A query that is late counts from the time when it was due, so a stall weighs as much as it lasts. */
const DNS_CLIENT = `
import select, socket, sys, time
name, interval = sys.argv[1].encode(), float(sys.argv[2]) / 1000
query = b'id\\1\\0\\0\\1' + bytes(6) + bytes([len(name)]) + name + b'\\0\\0\\1\\0\\1'
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.connect(('127.0.0.11', 53))
while not select.select([sys.stdin], [], [], interval)[0]:
    start = time.monotonic()
    server.send(query)
    assert server.recv(512)[7] > 0, 'the response has no address'
    wait = time.monotonic() - start
    while wait > 0:
        print(1000 * wait, flush=True)
        wait -= interval`

/** The daemons that `work` starts can be slowed down, with slow-sync.c. */
export async function withSlowSyncs<T>(syncMs: number, work: () => Promise<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-preload-'))
  const library = join(directory, 'slow-sync.so')
  try {
    execFileSync('cc', ['-O2', '-Wall', '-shared', '-fPIC', `-DDELAY_MS=${syncMs}`, `-DSWITCH="${SWITCH}"`, '-o',
      library, join(import.meta.dirname, 'slow-sync.c')])
    process.env['LD_PRELOAD'] = library
    return await work()
  } finally {
    delete process.env['LD_PRELOAD']
    rmSync(directory, { recursive: true, force: true })
  }
}

/** @returns a function that makes the disk fast again, and lists the files that a main thread has synced */
export function slowDown(lab: Lab, node: string): () => string[] {
  const path = lab.path(node, SWITCH)
  writeFileSync(path, '')
  return () => {
    const files = readFileSync(path, 'utf8').split('\n').slice(0, -1)
    rmSync(path)
    return files
  }
}

/** @param where a task's namespace @returns a function that ends the queries, and returns their times in ms */
export async function queryDns(lab: Lab, where: string, name: string,
  intervalMs: number): Promise<() => Promise<number[]>> {
  const client = lab.start(where, 'python3', '-c', DNS_CLIENT, name, String(intervalMs))
  await until('the first DNS response', () => client.stdout + client.stderr !== '')
  return async () => {
    client.write('\n')
    if (await client.exited() !== 0) throw new Error(`DNS queries for ${name} failed: ${client.stderr}`)
    return client.stdout.trim().split('\n').map(Number)
  }
}
