// When the tables of the packet workers are made, and of what.
import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import type { ClusterLink } from '../records/link.ts'
import { ClusterRecords } from '../records/records.ts'
import { emptyState } from '../storage/state.ts'
import { type Published, Publisher } from './publisher.ts'
import { TrafficTable } from './traffic.ts'

function publisherOf() {
  const clock = new FakeClock(1000)
  let images = 0
  const datapath = { workers: 2, generation: 0, publish: (all: unknown[]) => {
    images += 1
    datapath.generation += 1
    if (all.length !== 2) throw new Error('each worker has tables of its own')
  } }
  const published = { state: emptyState(), taps: new Map(), awaited: new Set(), host: null,
    link: null as ClusterLink | null, datapath, traffic: new TrafficTable(2), networksInUse: () => [], log: { warn: () => {} } }
  const publisher = new Publisher(published as unknown as Published, clock)
  return { clock, published, publisher, images: () => images }
}

/** @param written how many rows each call of setEndpoints() changes */
function linkOf(written: number): ClusterLink {
  const records = new ClusterRecords()
  return { records, nodeId: 'one', sealing: { tunnels: () => [] }, setEndpoints: () => { records.revision += written },
    imageRows: () => ({ networks: new Set(), members: [], endpoints: [] }) } as unknown as ClusterLink
}

test('rows that are written for the endpoints of this node are in the same image', t => {
  const { images, published, publisher } = publisherOf()
  const link = linkOf(1)
  published.link = link
  t.false(publisher.hasRowsOf(link))
  publisher.publish()
  t.is(images(), 1)
  t.true(publisher.hasRowsOf(link), 'who follows rows need not ask for another one')
  link.records.revision += 1
  t.false(publisher.hasRowsOf(link))
  t.false(publisher.hasRowsOf(linkOf(0)), 'nor has it those of another cluster')
})

test('while hundreds of things change, images are made now and then, and one at the end', t => {
  const { clock, images, publisher } = publisherOf()
  publisher.hold()
  for (let n = 0; n < 1000; n += 1) {
    publisher.publish()
    clock.advance(1)
  }
  t.is(images(), 4)
  t.false(publisher.isCurrent)
  publisher.release()
  t.is(images(), 5)
  t.true(publisher.isCurrent)
  publisher.release()
  t.is(images(), 5, 'nothing has changed since')
})
