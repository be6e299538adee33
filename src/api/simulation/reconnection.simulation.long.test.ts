// Further absences from which a member returns: expired certificates, lost files, new addresses and diverged keys.
import { rmSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import test from 'ava'
import type { Host } from './host.test-kit.ts'
import { heal } from './network.test-kit.ts'
import { doctor, identityOf, keysOf, partition, remove, run, Scenario } from './reconnection.test-kit.ts'

const DAY_MS = 86_400_000

async function lose(host: Host, file: string): Promise<void> {
  await host.stop()
  rmSync(`${host.config.paths.state}/${file}`)
}

test.serial('a worker with an expired certificate returns to a cluster of which it knows no node', async t => {
  const cluster = await Scenario.open(t, 'worker', null)
  const [, worker, next] = cluster.hosts
  await worker.stop()
  await cluster.add(next, 'worker')
  await cluster.untilWhole(cluster.hosts[0], next)
  await cluster.replaceManager(next)
  await next.stop()
  for (const host of [next, worker]) await Object.assign(host, { skewMs: 100 * DAY_MS }).start()
  await cluster.untilWhole(next, worker)
  t.true(identityOf(worker).certificate.notAfterMs > Date.now() + worker.skewMs)
})

test.serial('a worker returns without cluster.db after the keys were replaced', async t => {
  const cluster = await Scenario.open(t, 'worker', 'worker')
  const [manager, worker, removed] = cluster.hosts
  await lose(worker, 'cluster.db')
  await remove(manager, removed)
  await worker.start()
  await t.notThrowsAsync(cluster.untilWhole(manager, worker))
})

test.serial('a node returns without its keyring, also the only manager and the only node', async t => {
  const cluster = await Scenario.open(t, null)
  const [manager, worker] = cluster.hosts
  await lose(manager, 'identity/keyring')
  await manager.start()
  await cluster.add(worker, 'worker')
  await cluster.untilWhole(manager, worker)
  const keys = keysOf(manager)
  for (const hosts of [[worker], [manager], [manager, worker]]) {
    t.is(keysOf(manager), keys)
    for (const host of hosts) await lose(host, 'identity/keyring')
    for (const host of hosts) await host.start()
    if (hosts.length === 2) await run(manager, 'cluster rotate-keys')
    await cluster.untilWhole(manager, worker)
  }
})

test.serial('join reunites nodes that all have new addresses, but not a removed one', async t => {
  const cluster = await Scenario.open(t, 'worker', 'worker', 'worker')
  for (const host of cluster.hosts.slice(2)) await host.stop()
  await remove(cluster.hosts[0], cluster.hosts[3])
  for (const host of cluster.hosts) await host.stop()
  const [manager, worker, outdated, removed] = cluster.hosts.map(host => cluster.copy(host))
  for (const host of [manager, worker, outdated, removed]) await host.start()
  await t.throwsAsync(run(worker, `join ${worker.address}`), { message: /is this node/ })
  t.is(await run(worker, `join ${manager.address}`), 'This node reconnected to the cluster "tapmesh" as a worker.\n')
  await run(outdated, `join ${worker.address}`)
  await cluster.untilWhole(manager, worker, outdated)
  await t.throwsAsync(run(manager, `join ${removed.address}`), { message: /node4 was removed/ })
  t.not(keysOf(removed), keysOf(manager))
  await t.throwsAsync(run(removed, `join ${manager.address}`), { message: /node4 was removed/ })
})

test.serial('doctor reports outdated keys, and advises no removal', async t => {
  const cluster = await Scenario.open(t, 'worker', 'worker', 'worker')
  const [manager, worker, outdated, removed] = cluster.hosts
  await outdated.stop()
  await remove(manager, removed)
  await manager.stop()
  await outdated.start()
  for (const host of [worker, outdated]) {
    await cluster.untilDown(host, manager)
    const findings = await doctor(host)
    t.regex(findings, /node3 has outdated gossip keys.*\n.*run on node3: tapmesh join MANAGER_ADDRESS/)
    t.notRegex(findings, host === worker ? /7946 is blocked|node rm|force-new/ : /7946 is blocked/)
  }
  await manager.start()
  await cluster.untilWhole(manager, worker, outdated)
})

test.serial('two sides that have each rotated their keys merge without losing a neighbor', async t => {
  const cluster = await Scenario.open(t, 'worker', 'manager', 'worker')
  const [first, firstWorker, second, secondWorker] = cluster.hosts
  partition([first, firstWorker], [second, secondWorker])
  for (let rotations = 0; rotations < 3; rotations += 1) {
    await delay(31_000)
    for (const manager of [first, second]) await run(manager, 'cluster rotate-keys')
  }
  heal()
  for (let seconds = 0; seconds < 30; seconds += 1) {
    await delay(1000)
    for (const [{ client }, { id }] of [[firstWorker, first], [secondWorker, second]]) {
      t.like((await client.peers()).find(peer => peer.id === id), { state: 'alive', doubtful: false })
    }
  }
  await cluster.untilWhole(...cluster.hosts)
})

for (const role of ['worker', 'manager'] as const) {
  test.serial(`a ${role} returns with newer keys from a removed manager, and the cluster does not take them`, async t => {
    const cluster = await Scenario.open(t, 'manager', role)
    const [first, removed, member] = cluster.hosts
    await run(first, 'cluster update --on-partition continue')
    await cluster.untilWhole(...cluster.hosts)
    partition([first], [removed, member])
    await remove(first, removed)
    for (const digit of 'abc') await run(removed, `node rm -f ${digit.repeat(25)}`)
    await cluster.until('the keys of that side', () => keysOf(member) === keysOf(removed))
    await removed.stop()
    heal()
    await cluster.untilWhole(first, member)
    t.true(identityOf(first).ring.epoch > identityOf(removed).ring.epoch)
  })
}

test.serial('a lone manager keeps its state when a manager that a removed one has promoted calls it removed', async t => {
  const cluster = await Scenario.open(t, 'manager', 'worker')
  const [first, removed, promoted] = cluster.hosts
  await run(first, 'cluster update --on-partition continue')
  await cluster.untilWhole(...cluster.hosts)
  partition([first], [removed, promoted])
  await remove(first, removed)
  await run(removed, `node promote ${promoted.name}`)
  await remove(removed, first)
  await removed.stop()
  heal()
  await delay(60_000)
  t.like(await first.client.cluster(), { nodeId: first.id })
})
