// Whole clusters of orchestrators run in the simulations beside this file.
import test from 'ava'
import { makeDrainCounters } from './drains.ts'
import { Orchestrator } from './orchestrator.ts'
import { leaseKey, type ServiceTaskRow } from './rows.ts'
import { nodeOf, serviceOf } from './services.test-kit.ts'

test('a task says that it lacks an address 5 s after the last one that was claimed with it has got its own', t => {
  const service = serviceOf('web', 3, { networks: [{ id: 'net', aliases: [] }] })
  let ids = 0
  const machine = new Orchestrator({ node: 'n1', makeId: () => String(ids += 1), restored: [],
    drainCounters: makeDrainCounters() }, { nowMs: 0, wallMs: 0 })
  const errorAt = (nowMs: number, given: readonly string[]) => {
    const leases = new Map(given.map(slot => [leaseKey('net', { kind: 'slot', service: 'web', slot }),
      { address: `10.0.0.${slot}`, apart: false, turn: 1, freed: false }]))
    const { writes } = machine.step({ nowMs, wallMs: nowMs }, { nodes: [nodeOf('n1')], services: [service], tasks: [],
      rollouts: new Map(), rows: new Map(), leases, networks: new Map([['net', { name: 'mynet' }]]), isCaughtUp: true,
      isFollowed: true }, [])
    return writes.map(({ value }) => JSON.parse(new TextDecoder().decode(value!)) as ServiceTaskRow)
      .find(({ slot }) => slot === '3')!.error
  }
  t.is(errorAt(0, []), '')
  t.is(errorAt(4000, ['1']), '')
  t.is(errorAt(8000, ['1', '2']), '')
  t.is(errorAt(12_999, ['1', '2']), '')
  t.is(errorAt(13_000, ['1', '2']), 'waiting for an IP address on network mynet')
})
