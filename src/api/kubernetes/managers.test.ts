// The agents of many nodes, over a model of their daemons. membership.long.test.ts has real ones.
import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { ABSENT_MS } from './absence.ts'
import { fakeKubernetes } from './api.test-kit.ts'
import type { Member } from './manager-choice.ts'
import { FOLLOWER_LIST_MS, Managers, type Parts, REMOVAL_GAP_MS } from './managers.ts'

/** @param letters one for each node, in upper case for a manager */
function makeWorld(letters: string, api = fakeKubernetes()) {
  const clock = new FakeClock()
  const members = new Map<string, Member>()
  const agents = new Map<string, Managers>()
  const state = { managerToken: 'manager', isEveryoneLeader: false, changes: [] as string[] }
  const managers = () => [...members.values()].filter(({ role }) => role === 'manager')
  const set = (ids: string, fields: Partial<Member>) => {
    for (const id of ids) Object.assign(members.get(id)!, fields)
  }
  api.secret.record ??= { id: 'cluster', token: 'worker', members: [] }
  for (const letter of letters) {
    const id = letter.toLowerCase()
    api.addNode(id)
    members.set(id,
      { id, name: id, self: false, role: id === letter ? 'worker' : 'manager', status: 'Ready', mesh: `${id}:1`,
        version: '2' })
    const statusOf = (member: Member) => {
      const up = managers().filter(({ status }) => status === 'Ready')
      return !up.includes(member) ? ''
        : member.id === (state.isEveryoneLeader ? id : up[0]!.id) ? 'Leader' : 'Reachable'
    }
    const client = {
      cluster: async () => ({ id: 'cluster', role: members.get(id)!.role }),
      nodes: async () =>
        [...members.values()].map(one => ({ ...one, self: one.id === id, managerStatus: statusOf(one) })),
      joinToken: async (role: string) => ({ token: role === 'worker' ? role : state.managerToken }),
      rotateJoinToken: async () => state.managerToken += '+',
      removeNode: async (which: string) => members.delete(which),
      async updateNode(which: string, { role }: Member) {
        if (members.get(which)!.role !== role) state.changes.push((role === 'manager' ? '+' : '-') + which)
        set(which, { role, ...members.get(which)!.status !== 'Ready' && { pendingRole: role } })
      },
    }
    const parts = { client, clock, kubernetes: api.kubernetes, log: { info() {} } } as unknown as Parts
    agents.set(id, new Managers(parts, { managersMax: 5, usesNodeIp: true }))
  }
  /** Runs all agents at once until they are idle. @returns the role changes, in order */
  async function settle(afterMs = 0): Promise<string> {
    clock.run(clock.nowMs() + afterMs)
    for (let pass = 0; pass < 100; pass++) {
      const running = [...agents].filter(([id]) => members.get(id)?.status === 'Ready')
      const results = await Promise.all(running.map(([, agent]) => agent.reconcile()))
      if (results.every(Boolean)) return state.changes.splice(0).join(' ')
    }
    throw new Error(`the agents do not settle: ${state.changes.join(' ')}`)
  }
  return { ...api, agents, members, set, settle, state }
}

test('five managers are chosen: the control plane, then other zones, then the oldest', async t => {
  const { addNode, secret, settle } = makeWorld('Abcdefghi')
  addNode('b', { isInService: false, isControlPlane: true })
  addNode('i', { isControlPlane: true })
  addNode('h', { zone: 'other' })
  addNode('g', { createdMs: -1 })
  t.is(await settle(), '+i +h +g +c')
  t.is(secret.record!.members.map(({ name }) => name).join(''), 'acghi')
  addNode('b', { isInService: true })
  t.is(await settle(), '', 'a better node displaces no manager')
})

test('managers that all consider themselves the leader arrive at five', async t => {
  for (const [letters, changes] of [['ABCdefghi', '+d +e'], ['ABCDEFGHI', '-f -g -h -i']] as const) {
    const { settle, state } = makeWorld(letters)
    state.isEveryoneLeader = true
    t.is((await settle()).split(' ').sort().join(' '), changes)
  }
})

test('the sides of a partition neither fill the same vacancy nor demote each other', async t => {
  const split = async (letters: string) => {
    const api = fakeKubernetes()
    const sides = [makeWorld(letters, api), makeWorld(letters, api)] as const
    sides[0].set('aceg', { status: 'Down' })
    sides[1].set('bdfh', { status: 'Down' })
    const round = () => Promise.all(sides.map(side => side.settle(ABSENT_MS)))
    return [...await round(), ...await round()].join(' ').match(/\S+/g)!
  }
  t.is((await split('ABCdefgh')).length, 2)
  t.deepEqual(new Set(await split('ABCDEFGH')), new Set(['-f', '-g', '-h']))
})

test('a manager is replaced when its node is deleted, but not while it is only down', async t => {
  const { nodes, set, settle } = makeWorld('ABCDEfgh')
  set('b', { status: 'Down' })
  t.is(await settle() + await settle(10 * ABSENT_MS), '')
  nodes.delete('b')
  t.is(await settle(), '-b +f')
  nodes.delete('a')
  t.is(await settle(), '-a +g', 'also the leader, while it still runs')
})

test('managers whose nodes are all deleted hand over while they still run', async t => {
  const { nodes, settle } = makeWorld('ABCDEfg')
  await settle()
  for (const name of 'abcde') nodes.delete(name)
  t.is(await settle(), '+f -a -b -c -d -e +g')
})

test('most managers move off a cordoned node pool, but none for the maintenance of two nodes', async t => {
  const { addNode, settle } = makeWorld('ABCDEfghij')
  for (const name of 'ab') addNode(name, { isInService: false })
  t.is(await settle(), '')
  for (const name of 'cde') addNode(name, { isInService: false })
  t.is(await settle(), '-b +f -c +g -d +h')
})

test('a vacancy is filled only after the demoted node has erased the key', async t => {
  const { set, settle } = makeWorld('ABCDef')
  set('f', { pendingRole: 'worker' })
  t.is(await settle(), '')
  set('f', { pendingRole: undefined })
  t.is(await settle(), '+e')
})

test('an upgrade voids the published manager token at once, and demotes when it is complete', async t => {
  const { secret, set, settle, state } = makeWorld('ABCDEFG')
  secret.record!.token = state.managerToken
  set('c', { version: '1' })
  t.is(await settle(), '')
  t.deepEqual([secret.record!.token, state.managerToken], ['worker', 'manager+'])
  set('c', { version: '2' })
  t.is(await settle(), '-f -g')
})

test('nodes that Kubernetes does not know at their address keep their roles, whatever the Secret lists', async t => {
  const { nodes, secret, set, settle } = makeWorld('ABcde')
  for (const name of 'ac') nodes.delete(name)
  set('d', { mesh: 'dd:1' })
  secret.record!.members = [{ name: 'c', address: 'c:1' }, { name: 'd', address: 'd:1' }]
  t.is(await settle(), '+e')
})

test('only the leader lists the nodes in every pass, and only once', async t => {
  const { kubernetes, set, settle } = makeWorld('ABCDEf')
  set('f', { status: 'Down' })
  await settle()
  await settle()
  let lists = 0
  const { nodes } = kubernetes
  Object.assign(kubernetes, { nodes: () => (lists++, nodes()) })
  await settle(FOLLOWER_LIST_MS - 1)
  t.is(lists, 1)
  await settle(1)
  t.is(lists, 1 + 5)
})

test('a follower notices later work that the agent of the leader does not do', async t => {
  const { agents, nodes, settle } = makeWorld('ABCDEf')
  await settle()
  await settle()
  agents.delete('a')
  nodes.delete('e')
  t.is(await settle(FOLLOWER_LIST_MS), '')
  t.regex(await settle(ABSENT_MS), /^-e/)
})

test('another manager acts if the agent of the leader does not', async t => {
  const { agents, settle } = makeWorld('ABc')
  agents.delete('a')
  t.is(await settle(), '')
  t.is(await settle(ABSENT_MS), '+c')
})

test('reinstalled and deleted nodes are removed, but none that is only down or was joined by hand', async t => {
  const { members, nodes, set, settle } = makeWorld('ABCDEfgh')
  nodes.delete('h')
  await settle()
  set('bcdgh', { status: 'Down' })
  set('f', { name: 'b' })
  for (const name of 'dg') nodes.delete(name)
  const after = (ms: number) => settle(ms).then(() => [...members.keys()].join(''))
  t.is(await after(0), 'acdefgh')
  t.is(await after(ABSENT_MS - 1), 'acdefgh')
  t.is(await after(1), 'acefgh')
  t.is(await after(REMOVAL_GAP_MS), 'acefh')
  t.is(await after(ABSENT_MS), 'acefh')
})
