// The subject of it all: one daemon per host, started and told what to do as a user does.
import { existsSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { UsageError } from '../../src/base/errors.ts'
import { exec } from '../../src/base/exec.ts'
import { SEALED_OVERHEAD_OCTETS } from '../../src/wire/sealed.ts'
import type { Host, Hosts, Running } from '../common/hosts.ts'
import { BenchError, fileIn, lastWords, waitUntil } from '../common/hosts.ts'
import type { DataPath, End, Subject } from './subjects.ts'
import { onBoth, TUNNEL_MTU, tunnelAddress, VNI } from './subjects.ts'

export const ROOT = join(import.meta.dirname, '..', '..')
export const commandOf = (tree: string): string => join(tree, 'bin', 'tapmesh')
export const TAPMESH = commandOf(ROOT)
const START_TIMEOUT_MS = 60_000
const VIP_TIMEOUT_MS = 15_000
const STATUS_TIMEOUT_MS = 20_000
/** Until some 12 s after a start V8 compiles, and collects what the start has left, on up to a sixth of a processor. */
const WARM_UP_SECONDS = 8

export function treeOf(option: string, path: string): string {
  if (existsSync(commandOf(path))) return resolve(path)
  throw new UsageError(`${option} ${path}: bin/tapmesh not found; specify a working tree or an unpacked package`)
}

/** The daemons of a working tree or package, on a plain network. */
export function plainSubject(name: string, tree = ROOT, workers = 1): Subject {
  return { name, needs: {}, version: () => version(tree), raise: hosts => raise(hosts, workers, tree) }
}

/** The same on an encrypted network, for which the two hosts form a cluster. */
export function encryptedSubject(name: string, tree = ROOT): Subject {
  return { name, needs: {}, version: async () => '', raise: hosts => raiseSealed(hosts, tree) }
}

export async function version(root = ROOT): Promise<string> {
  const version = await exec([commandOf(root), '--version'])
  const text = version.stdout.trim().replace(/^tapmesh /, '')
  if (text.includes('(')) return text
  // Version 0.1.0 does not print its commit.
  const commit = await exec(['git', '-C', root, 'describe', '--always', '--dirty'])
  return `${text} (${commit.stdout.trim() || 'no git'})`
}

async function raise(hosts: Hosts['pair'], workers: number, tree: string): Promise<DataPath> {
  const daemons = await onBoth(hosts, host => startDaemon(host, workers, tree))
  const ends = await onBoth(hosts, async (host, other) => {
    await createNetwork(host)
    await host.run([TAPMESH, 'vtep', 'add', other.address])
    return addTask(host)
  })
  return { mtu: TUNNEL_MTU, ends, daemons, warmUpSeconds: WARM_UP_SECONDS }
}

async function raiseSealed(hosts: Hosts['pair'], tree: string): Promise<DataPath> {
  const [one, two] = hosts
  const daemons = await onBoth(hosts, host => startDaemon(host, 1, tree))
  await one.run([TAPMESH, 'init'])
  await createNetwork(one, '--opt', 'encrypted')
  const token = await one.run([TAPMESH, 'join-token', '-q', 'worker'])
  await two.run([TAPMESH, 'join', '--token', token.trim(), one.address])
  return { mtu: TUNNEL_MTU - SEALED_OVERHEAD_OCTETS, ends: await onBoth(hosts, addTask), daemons,
    warmUpSeconds: WARM_UP_SECONDS }
}

/** Host 1 is the manager and host 2 a worker. Returns their daemons. */
export async function startCluster(hosts: Hosts['pair'], tree = ROOT): Promise<readonly Running[]> {
  const [one, two] = hosts
  const daemons = await onBoth(hosts, host => startDaemon(host, 1, tree))
  await one.run([commandOf(tree), 'init'])
  const token = await one.run([commandOf(tree), 'join-token', '-q', 'worker'])
  await two.run([commandOf(tree), 'join', '--token', token.trim(), one.address])
  return daemons
}

/** The address is a lease, which comes a moment after the service. */
export async function virtualAddress(manager: Host, service: string): Promise<string> {
  let address = ''
  await waitUntil(async () => {
    const said = await manager.run([TAPMESH, 'service', 'inspect', '--format',
      '{{json .Endpoint.VirtualIPs}}', service])
    const [vip] = JSON.parse(said) as { Addr: string }[]
    address = vip?.Addr.split('/')[0] ?? ''
    return address !== ''
  }, VIP_TIMEOUT_MS, 'the service VIP')
  return address
}

/** One that answers. */
export async function startDaemon(host: Host, workers: number, tree = ROOT): Promise<Running> {
  // Under the host's own /run, so that it goes with the host.
  writeFileSync(fileIn(host, '/run/tapmesh.yaml'), configOf(host, workers))
  const daemon = await host.start([commandOf(tree), 'daemon', '--config', '/run/tapmesh.yaml'])
  let over = false
  void daemon.ended.then(() => void (over = true))
  await waitUntil(async () => over || await answers(host), START_TIMEOUT_MS, 'tapmesh daemon')
    .catch((error: Error) => {
      throw new BenchError(`${error.message}: ${lastWords(daemon.output())}`)
    })
  if (over) throw new BenchError(`tapmesh daemon exited: ${lastWords(daemon.output())}`)
  return daemon
}

async function answers(host: Host): Promise<boolean> {
  if (!existsSync(fileIn(host, '/run/tapmesh/tapmesh.sock'))) return false
  return await host.run([TAPMESH, 'status'], null, STATUS_TIMEOUT_MS).then(() => true, () => false)
}

function configOf(host: Host, workers: number): string {
  return `node:\n  name: ${host.name}\nunderlay:\n  address: ${host.address}\n`
    + `paths:\n  run: /run/tapmesh\n  state: /run/tapmesh-state\nplane:\n  workers: ${workers}\n`
}

async function createNetwork(host: Host, ...options: string[]): Promise<void> {
  await host.run([TAPMESH, 'network', 'create', '--subnet', '10.77.0.0/24', '--vni', String(VNI), ...options, 'bench'])
}

async function addTask(host: Host): Promise<End> {
  const name = `e${host.index}`
  const address = tunnelAddress(host)
  await host.run([TAPMESH, 'run', '-d', '--name', name, '--network', `bench,ip=${address}`])
  return { host, netns: `tm-${name}`, address }
}
