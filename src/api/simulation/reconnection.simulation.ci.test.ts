// A member returns under its own identity whatever it has missed, and a removed node gets no new keys.
import { rmSync } from 'node:fs'
import test from 'ava'
import { heal } from './network.test-kit.ts'
import { doctor, identityOf, keysOf, partition, remove, requestKeys, run, Scenario } from './reconnection.test-kit.ts'

test.serial('a manager and a worker return from a partition during which a node was removed', async t => {
  const cluster = await Scenario.open(t, 'manager', 'worker', 'worker')
  const [first, manager, worker, removed] = cluster.hosts
  await removed.stop()
  partition([first], [manager, worker])
  await remove(first, removed)
  heal()
  await cluster.until('the new keys', () => keysOf(manager) === keysOf(first))
  // The old key still encrypts, so gossip has not brought the revocation.
  t.is(await requestKeys(identityOf(removed), manager), 'removed-member')
  await cluster.untilWhole(first, manager, worker)
  await removed.start()
  await cluster.until('its departure', async () => (await removed.client.status()).lastCluster?.end === 'removed')
})

test.serial('a worker returns after its manager was replaced', async t => {
  const cluster = await Scenario.open(t, 'worker', 'worker')
  const [first, next, worker] = cluster.hosts
  const formerManager = identityOf(first)
  await worker.stop()
  await cluster.replaceManager(next)
  await worker.start()
  await cluster.until('the new keys', () => keysOf(worker) === keysOf(next))
  t.is(await requestKeys(formerManager, worker, 'ring'), 'removed-member')
  await cluster.untilWhole(next, worker)
})

test.serial('a manager without cluster.db gives keys only to a node that the user names', async t => {
  const cluster = await Scenario.open(t, 'worker', 'worker')
  const [manager, worker, removed] = cluster.hosts
  for (const host of [worker, removed]) await host.stop()
  await run(manager, 'node rm -f node3')
  await manager.stop()
  rmSync(`${manager.config.paths.state}/cluster.db`)
  for (const host of [manager, worker]) await host.start()
  t.is(await requestKeys(identityOf(removed), manager), 'not-admitted')
  await cluster.until('the advice',
    async () => (await doctor(worker)).includes(`on node1: tapmesh join ${worker.address}`))
  await run(manager, `join ${worker.address}`)
  t.is(keysOf(worker), keysOf(manager))
})

test.serial('doctor reports a clone on both hosts, and its leave does not affect the original', async t => {
  const cluster = await Scenario.open(t, 'manager', 'manager')
  const [first, , original] = cluster.hosts
  const clone = cluster.copy(original)
  await clone.start()
  await cluster.until('the conflict', async () => (await clone.client.cluster())!.nameHolder !== undefined)
  t.regex(await run(clone, 'status'), /cloning a disk/)
  const findings = await doctor(clone)
  t.true(findings.includes(`the host at ${original.address} has this node's identity`), findings)
  t.notRegex(findings, /node rm|force-new-cluster/)
  t.true((await doctor(first)).includes(`the host at ${clone.address} has this node's identity`))
  t.is(await run(clone, 'leave --force'), 'Node left the cluster.\n')
  await cluster.untilWhole(...cluster.hosts)
  t.deepEqual((await first.client.cluster())!.voters, ['node1', 'node2', 'node3'])
  t.notRegex(await doctor(original), /has this node's identity/)
})
