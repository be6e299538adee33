// Runs programs/release-0.4.0.ts on two hosts, one with release 0.4.0 and one with this tree's library.
import type { Test } from 'tap'
import type { Lab } from '../harness/lab.ts'
import { Programs, type UserProject } from './user-project.ts'

type Traffic = Readonly<{ responders: string[] } & Record<'counters' | 'drops', Record<string, number>>>

/** @param oldNode the host with 0.4.0. node1 is the seed, and node2 leaves first. */
export async function checkBesideRelease(t: Test, lab: Lab, old: UserProject, own: UserProject,
  oldNode: 'node1' | 'node2'): Promise<void> {
  const hosts = new Programs(lab)
  t.teardown(() => hosts.kill())
  for (const node of ['node1', 'node2']) hosts.start(node, node === oldNode ? old : own, 'release-0.4.0.ts')
  const onBoth = async (checkpoint: string, result: unknown) =>
    t.same(await hosts.pass(checkpoint), [result, result], checkpoint)

  await hosts.pass('joined')
  const endpoints = ['10.9.1.1 host1 web active', '10.9.1.11 host1 client active', '10.9.1.12 host2 client active',
    '10.9.1.2 host2 web active']
  const vips = ['10.9.0.100 rr 10.9.1.1,10.9.1.2']
  t.same(await hosts.pass('tables'),
    ['host2 192.168.56.12', 'host1 192.168.56.11'].map(peer => ({ peers: [peer], endpoints, vips })))

  const traffic = await hosts.pass<Traffic>('traffic')
  for (const { responders } of traffic) t.same(responders, ['node1', 'node2'])
  const [before, now] = oldNode === 'node1' ? traffic : traffic.toReversed()
  for (const kind of ['counters', 'drops'] as const) {
    t.same(Object.keys(before![kind]).filter(name => !(name in now![kind])), [], `the released names of ${kind} remain`)
  }
  t.ok(now!.counters['octets.tap_in']! > 0)

  await onBoth('errors', ['TM_CONFLICT', 'TM_USAGE', 'TM_NOT_FOUND'])
  await onBoth('removed', { problems: [], hasLoggedError: false })
  await onBoth('closed', { code: 'TM_CLOSED', namespaces: ['client'] })
  t.same(await hosts.failures(), [])
}
