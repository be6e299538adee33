// A scheduler that replaces all of its host's backends of a VIP several times, while a client on the host sends requests.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { hostname } from 'node:os'
import { createInterface } from 'node:readline'
import { checkpoint, openAndJoin, PATIENTLY, SLOW_DETECTION, until } from './host.ts'

type Process = Readonly<{ child: ChildProcess; lines: readonly string[] }>
type Backend = Process & Readonly<{ name: string }>

const VIP = '10.9.0.100'
const HOSTS = 3
const REPLICAS = 2
const REPLACEMENTS = 3

await using overlay = await openAndJoin(SLOW_DETECTION)

function run(namespace: string, file: string, argument: string): Process {
  const child = spawn('ip', ['netns', 'exec', namespace, process.execPath, `${import.meta.dirname}/${file}`, argument],
    { stdio: ['pipe', 'pipe', 'inherit'] })
  const lines: string[] = []
  createInterface(child.stdout).on('line', line => lines.push(line))
  return { child, lines }
}

async function startBackend(name: string): Promise<Backend> {
  await overlay.attach(name)
  const server = run(name, 'scheduler-server.ts', `${name}@${hostname()}`)
  await until(() => server.lines.includes('listening'))
  return { ...server, name }
}

/** The server gets no time to finish its requests: only drain() protects them. */
async function stopBackend({ child, name }: Backend): Promise<void> {
  child.stdin?.write('withdrawn\n')
  await overlay.drain(name, PATIENTLY)
  child.kill('SIGKILL')
  await once(child, 'exit')
  await overlay.detach(name)
}

async function deploy(version: number, old: readonly Backend[]): Promise<Backend[]> {
  const backends = await Promise.all(Array.from({ length: REPLICAS }, (_, slot) => startBackend(`v${version}-${slot}`)))
  await overlay.setVip(VIP, { backends: backends.map(({ name }) => name) })
  await Promise.all(old.map(stopBackend))
  return backends
}

await overlay.attach('client')
let backends = await deploy(0, [])
await checkpoint('deployed')
await Promise.all(
  ['node1', 'node2', 'node3'].map(host => overlay.waitForEndpoint({ host, namespace: 'client' }, PATIENTLY)),
)
await checkpoint('connected')

const load = run('client', 'scheduler-load.ts', VIP)
for (let version = 0; version <= REPLACEMENTS; version++) {
  if (version > 0) backends = await deploy(version, backends)
  await until(() => load.lines.filter(line => line.startsWith(`v${version}-`)).length === HOSTS * REPLICAS)
  await checkpoint(`v${version}`)
}
load.child.stdin?.end()
await once(load.child, 'close')
await checkpoint('load', JSON.parse(load.lines.at(-1) ?? ''))
for (const { child } of backends) child.kill()
