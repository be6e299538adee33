import test from 'ava'
import { PrivatePaths } from './private-paths.ts'

const [advertised, local] = ['203.0.113.2', '10.1.0.2']
const FAR = { name: 'b', advertised, local, current: advertised }
const NEAR = { ...FAR, current: local }
const USED = [{ advertised, local, isUsed: true }]

function pathsOf(...peers: (typeof FAR)[]): PrivatePaths {
  const paths = new PrivatePaths()
  paths.setPeers(peers)
  return paths
}

function probe(paths: PrivatePaths, number: number): string | undefined {
  paths.sent('b', number, paths.targetOf('b')!)
  return paths.targetOf('b')
}

test('frames follow gossip in both directions, but only after a probe at the new address is confirmed', t => {
  const paths = pathsOf(FAR)
  t.is(probe(paths, 1), advertised)
  t.deepEqual(paths.setPeers([NEAR]), ['b'])
  t.is(probe(paths, 2), local)
  paths.confirmed('b', 1)
  t.deepEqual([paths.list(), paths.targetOf('b')], [[], local])
  paths.confirmed('b', 2)
  t.deepEqual([paths.list(), paths.usedFor('b')], [USED, local])
  t.deepEqual(paths.setPeers([FAR]), ['b'])
  t.is(probe(paths, 3), advertised)
  paths.confirmed('b', 2)
  t.deepEqual(paths.list(), USED)
  paths.confirmed('b', 3)
  t.deepEqual(paths.list(), [])
})

test('a local address is accepted while the probes of its own node come from there', t => {
  const paths = pathsOf(FAR, { ...FAR, name: 'other-site', advertised: '203.0.113.9', current: '203.0.113.9' })
  paths.heard('b', '10.1.0.3')
  t.deepEqual(paths.list(), [])
  paths.heard('b', local)
  t.deepEqual(paths.list(), [{ advertised, local, isUsed: false }])
  paths.heard('b', advertised)
  t.deepEqual(paths.list(), [])
})

test('a closed tunnel is probed at both addresses, and keeps the one that is confirmed, however late', t => {
  const paths = pathsOf(NEAR)
  t.deepEqual(paths.bothOf('b'), [advertised, local])
  for (const [n, address] of [advertised, local, advertised, local].entries()) paths.sent('b', n + 1, address)
  paths.confirmed('b', 1)
  t.deepEqual([paths.list(), paths.targetOf('b')], [[], advertised])
  paths.confirmed('b', 4)
  t.deepEqual([paths.list(), paths.targetOf('b')], [USED, local])
})

test('a resumed path stays in use until the node or its address changes', t => {
  const resume = (): PrivatePaths => {
    const paths = new PrivatePaths()
    paths.setPeers([FAR], USED)
    t.deepEqual([paths.list(), probe(paths, 1)], [USED, local])
    return paths
  }
  for (const change of [
    (paths: PrivatePaths) => paths.setPeers([]),
    (paths: PrivatePaths) => paths.setPeers([{ ...FAR, local: '10.1.0.3' }]),
    (paths: PrivatePaths) => paths.heard('successor', local),
  ]) {
    const paths = resume()
    change(paths)
    t.deepEqual(paths.list(), [])
  }
})
