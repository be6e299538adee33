// What a deploy sends to the daemon.
import test from 'ava'
import { apply } from './apply.ts'

test('each image is resolved once per deploy, for new and existing services', async t => {
  const resolved: string[] = []
  const write = async ({ image, pinned }) => ({ pending: [], service: { id: 'id', version: 1 },
    pinned: pinned ?? (image && { name: image, reference: `${image}@${resolved.push(image)}`, fault: null }) })
  const client = { createService: write, replaceService: (_id, body) => write(body), serviceTasks: async () => [] }
  const changes = {
    networks: [], contents: [], policies: { write: [], remove: [], warnings: [] },
    remove: [], before: new Map([['s2', { id: 'id', version: 1, spec: {} }]]),
    services: ['a', 'b', 'a', undefined, 'b'].map((image, n) => ({ place: '', body: { name: `s${n}`, image } })),
  }
  await apply(client, changes)
  t.deepEqual(resolved, ['a', 'b'])
  await apply(client, changes)
  t.deepEqual(resolved, ['a', 'b', 'a', 'b'])
})

test('a failed deploy returns only when the node has dropped the networks that it created', async t => {
  const listings = [[{ id: 'new' }, { id: 'other' }], [{ id: 'other' }]]
  const client = { createNetwork: async () => ({ id: 'new' }), removeNetwork: async () => {},
    createService: () => Promise.reject(new Error('refused')), networks: async () => listings.shift() }
  const planned = [{ place: '', body: { name: 's' } }]
  const changes = { networks: planned, contents: [], policies: { write: [], remove: [], warnings: [] },
    remove: [], before: new Map(), services: planned }
  await t.throwsAsync(apply(client, changes), { message: 'refused' })
  t.deepEqual(listings, [])
})
