// One subject with its services running: servers on host 2, and clients on host 1 or outside it.
import { readdirSync } from 'node:fs'
import { BenchError, fileIn, type Host, type Hosts, type Running, waitUntil } from '../common/hosts.ts'
import { leaveUnpaced, type Subject } from '../tunnel/subjects.ts'
import type { Target } from './programs.ts'
import type { Access, Service } from './rows.ts'

export type Platform = Pick<Subject, 'name' | 'needs' | 'version'> & Readonly<{
  /** The kinds of service that it can run. */
  accesses: readonly Access[]
  start(hosts: Hosts['pair'], services: readonly Service[]): Promise<Cluster>
}>

export type Cluster = Readonly<{
  /** The processes that forward, unless the kernel does. */
  daemons: readonly Running[]
  serve(service: Service, command: readonly string[]): Promise<Target>
}>

export type Deployment = Readonly<{
  subject: string
  hosts: Hosts['pair']
  daemons: readonly Running[]
  targets: ReadonlyMap<Service, Target>
}>

const READY_TIMEOUT_MS = 60_000

export async function deploy(platform: Platform, hosts: Hosts['pair'],
  services: readonly Service[]): Promise<Deployment> {
  const [one, two] = hosts
  await addOutsideClient(one)
  const cluster = await platform.start([withSessions(one), withSessions(two)], services)
  const targets = new Map<Service, Target>()
  for (const service of services) {
    const directory = `/run/${service.name}`
    await two.run(['mkdir', directory])
    targets.set(service, await cluster.serve(service, await service.server.install(two, directory)))
  }
  for (const [service, target] of targets) await prepare(platform, service, target)
  for (const host of hosts) {
    for (const netns of [null, ...readdirSync(fileIn(host, '/run/netns'))]) await leaveUnpaced(host, netns)
  }
  return { subject: platform.name, hosts, daemons: cluster.daemons, targets }
}

/**
 * With autogroup scheduling, CPU time is divided among sessions. Each tapmesh task has its own, so the reference's
 * servers and all daemons get one too.
 */
export function withSessions(host: Host): Host {
  return { ...host, start: (argv, ...rest) => host.start(['setsid', ...argv], ...rest) }
}

/** The host's own address, called from a namespace that stands for another machine. */
export function fromOutside(host: Host, backend: string): Target {
  return { host, netns: 'outside', address: host.address, backend }
}

async function addOutsideClient(host: Host): Promise<void> {
  await host.run(['sh', '-ec', `
    ip netns add outside
    ip link add name eth2 up type veth peer name eth0 netns outside
    ip addr add 192.168.57.1/24 dev eth2
    ip -n outside addr add 192.168.57.2/24 dev eth0
    ip -n outside link set dev eth0 up
    ip -n outside route add default via 192.168.57.1`])
}

async function prepare(platform: Platform, { name, server }: Service, target: Target): Promise<void> {
  let cause = ''
  const isReady = (): Promise<boolean> => server.prepare(target).then(() => true, (error: Error) => {
    cause = error.message
    return false
  })
  await waitUntil(isReady, READY_TIMEOUT_MS, `${platform.name}: service ${name}`).catch((error: Error) => {
    throw new BenchError(`${error.message}: ${cause}`)
  })
}
