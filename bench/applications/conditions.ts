// The conditions under which a row is measured: which CPUs each host has, other load, and the rate of the link.
import { readdirSync, readlinkSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { exec } from '../../src/base/exec.ts'
import { fileIn, type Host, type Hosts, UNDERLAY_DEVICE } from '../common/hosts.ts'

/** `separate`: one core for each host, as with two machines. `shared`: both hosts use all cores. */
export const LAYOUTS = ['separate', 'shared'] as const
export type Layout = (typeof LAYOUTS)[number]

const BUSY_PROCESSES_PER_CPU = 2

/**
 * Moves all processes of the host. A veth pair does the receiver's work on the sender's CPU, so RPS steers the packets
 * that the host receives to its own core, as the interrupt of a NIC would.
 */
export async function placeHost(host: Host, layout: Layout): Promise<void> {
  const core = host.index - 1
  const cpus = cpusOf(host, layout)
  // A process can exit meanwhile.
  await exec(['sh', '-c', 'for pid; do taskset --all-tasks --pid --cpu-list "$0" "$pid"; done', cpus, ...pidsOf(host)])
  const queues = fileIn(host, `/sys/class/net/${UNDERLAY_DEVICE}/queues`)
  for (const queue of readdirSync(queues).filter(name => name.startsWith('rx-'))) {
    writeFileSync(`${queues}/${queue}/rps_cpus`, layout === 'separate' ? String(1 << core) : '0')
  }
}

/** For commands that start after placeHost(): each runs on the host's CPUs, in its own session as a task does. */
export function pinned(host: Host, layout: Layout): Host {
  const prefix = ['taskset', '--cpu-list', cpusOf(host, layout), 'setsid', '--wait']
  return { ...host, run: (argv, ...rest) => host.run([...prefix, ...argv], ...rest),
    start: (argv, ...rest) => host.start([...prefix, ...argv], ...rest) }
}

function cpusOf(host: Host, layout: Layout): string {
  return layout === 'separate' ? String(host.index - 1) : `0-${availableParallelism() - 1}`
}

function pidsOf(host: Host): string[] {
  const wanted = pidNamespaceOf(String(host.pid))
  return readdirSync('/proc').filter(name => /^\d+$/.test(name) && pidNamespaceOf(name) === wanted)
}

function pidNamespaceOf(pid: string): string | null {
  try {
    return readlinkSync(`/proc/${pid}/ns/pid`)
  } catch {
    return null
  }
}

/** Starts CPU-bound processes, each in its own session as a task is. Returns the function that stops them. */
export async function keepBusy(hosts: Hosts['pair'], layout: Layout): Promise<() => Promise<void>> {
  const count = BUSY_PROCESSES_PER_CPU * (layout === 'separate' ? hosts.length : availableParallelism())
  const loop = ['setsid', 'sh', '-c', 'echo ready; while :; do :; done']
  const running = await Promise.all(Array.from({ length: count }, (_, n) => hosts[n % 2]!.start(loop, null, /ready/)))
  return async () => {
    for (const one of running) process.kill(one.pid(), 'SIGKILL')
    await Promise.all(running.map(({ ended }) => ended))
  }
}

/** @param gbits undefined removes the limit */
export async function limitLink(hosts: Hosts['pair'], gbits: number | undefined): Promise<void> {
  const root = ['dev', UNDERLAY_DEVICE, 'root']
  const change = gbits === undefined ? ['delete', ...root]
    : ['add', ...root, 'tbf', 'rate', `${gbits}gbit`, 'burst', '256k', 'latency', '50ms']
  for (const host of hosts) await host.run(['tc', 'qdisc', ...change])
}

/**
 * Makes the tasks of a host accept connections with CUBIC, or again with their default. It uses the routes, because a
 * namespace may select as its default only what net.ipv4.tcp_allowed_congestion_control of the machine lists.
 */
export async function useCubic(host: Host, isOn: boolean): Promise<void> {
  for (const netns of readdirSync(fileIn(host, '/run/netns'))) {
    const routes = (await host.run(['ip', 'route'], netns)).split('\n').filter(line => line !== '')
    for (const route of routes) {
      const words = route.replace(/ congctl cubic| linkdown/g, '').trim().split(/ +/)
      await host.run(['ip', 'route', 'change', ...words, ...isOn ? ['congctl', 'cubic'] : []], netns)
    }
  }
}
