// Makes a forwarding node a manager with the daemon's followers: the allocator, the orchestrator and the others. They
// get no devices and start no processes.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import pino from 'pino'
import { systemClock } from '../../src/base/clock.ts'
import { Loops } from '../../src/base/loop.ts'
import { RpcHandlers } from '../../src/cluster/rpc/handlers.ts'
import { makeDrainCounters } from '../../src/cluster/services/tasks/drains.ts'
import { parseConfig } from '../../src/daemon/common/config.ts'
import { Exclusive } from '../../src/daemon/common/exclusive.ts'
import { HostPorts } from '../../src/daemon/network/ingress/host-ports.ts'
import { Ingress } from '../../src/daemon/network/ingress/ingress.ts'
import { AddressClient } from '../../src/daemon/network/leases/client.ts'
import { Leases } from '../../src/daemon/network/leases/leases.ts'
import { HostSubnets } from '../../src/daemon/network/networks/host-subnets.ts'
import { daemonFollowers, Followers } from '../../src/daemon/orchestrator/membership/followers.ts'
import { ServiceAgents } from '../../src/daemon/orchestrator/services/agents.ts'
import { Services } from '../../src/daemon/orchestrator/services/services.ts'
import { SecretKeeper } from '../../src/daemon/runtime/secrets/keeper.ts'
import { replicaIn } from '../../src/daemon/store/replica/replica.test-kit.ts'
import type { ForwardingNode } from './forwarding-node.ts'

export type RunningFollowers = Readonly<{
  /** Call it after applying rows. It runs passes, the publisher's included, until they write no more rows. */
  settle: () => Promise<void>
  stop: () => void
}>

/** Whatever needs the kernel waits forever. */
const never = (): Promise<never> => new Promise(() => {})
const absent = new Proxy({}, { get: () => never }) as never
const noTasks = { recovered: Promise.resolve(), unit: { acceptsTasks: true }, withFiles: never,
  remnants: { all: new Map(), stopUnrecorded() {} } } as never

export function startFollowers({ publisher, state }: ForwardingNode): RunningFollowers {
  const stateDirectory = mkdtempSync(join(tmpdir(), 'tapmesh-followers-'))
  const link = state.link!
  const { write } = link
  const config = parseConfig(`paths: { state: ${stateDirectory} }`, 'the benchmark')
  const plane = { publisher, balancing: publisher.balancing, networksInUse: () => state.networks.list(),
    tunnel: { held: new Map() } } as never
  // A follower that fails would make the changes seem cheap.
  const log = pino({ level: 'error' }, { write(line) { throw new Error(line) } })
  const clock = { ...systemClock, every: () => () => {} }
  const base = { config, log, clock, loops: new Loops({ clock, log }), handlers: new RpcHandlers(), state, plane }
  const changes = new Exclusive()
  const ending = new AbortController()
  const parts = {
    leases: new Leases(base, new AddressClient({ ...base, networks: absent, changes }).create(link, ending.signal), link,
      ending.signal),
    agent: new ServiceAgents({ ...base, tasks: noTasks, contentsOf: never, openPorts: () => null })
      .create(link, ending.signal),
    subnets: new HostSubnets({ ...base, host: absent }, link, ending.signal),
    ports: new HostPorts(base, link, ending.signal),
    ingress: new Ingress({ ...base, host: absent, reconciler: absent, record: absent, changes }),
    keeper: new SecretKeeper(base, link, ending.signal),
    services: new Services(base as never),
    floating: { follow() {} }, volumes: { follow() {}, followReplica() {} },
  }
  const followers = new Followers(link, [{ follow: () => publisher.publish() },
    ...daemonFollowers({ ...parts, networks: state.networks, published: publisher.balancing.published })], base)
  Object.assign(link, {
    isManager: true, replica: replicaIn(), isFollowed: true, restoredTasks: new Map(), drainCounters: makeDrainCounters(),
    identity: { authorityKey: null }, contact: () => null, send() {}, onMessage() {}, callAll() {},
    write(writes: Parameters<typeof write>[0]) {
      write(writes)
      if (writes.length > 0) followers.schedule()
    },
  })
  followers.start()
  return {
    async settle() {
      followers.schedule()
      while (followers.isScheduled) await nextTurn()
    },
    stop() {
      followers.stop()
      ending.abort()
      rmSync(stateDirectory, { recursive: true })
    },
  }
}
