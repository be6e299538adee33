// Tasks with their own name servers (--dns). The sockets are replaced, and no server responds.
import test, { type ExecutionContext } from 'ava'
import dnsPacket from 'dns-packet'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { readQuery } from '../../../cluster/dns/message.ts'
import { importCopy, replacements } from '../../fake-kernel/loader.test-kit.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import { Directory } from '../directory/directory.ts'
import { FORWARDS_MAX } from './forwarder.ts'
import { TASK_FORWARDS_MAX } from './task.ts'
import type { NameServer } from './upstream.ts'

type Answer = (query: Buffer, isTcp: boolean) => Buffer | Promise<Buffer>

const QUERY = dnsPacket.encode({ id: 7, questions: [{ name: 'example.com', type: 'A' }] })
/** By network namespace. */
const answers = new Map<string, Answer>()
const pending = new Set<NameServer>()

replacements.set('kernel/namespace/netns.ts', { netnsInode: () => 1 })
replacements.set('daemon/network/dns/resolv-conf.ts', { HOST_RESOLV_CONF: '/nonexistent/resolv.conf' })
replacements.set('daemon/network/dns/sockets.ts', { DnsSockets: { open(netns: string, parts: { answer: Answer }) {
  answers.set(netns, parts.answer)
  return { close() {} }
} } })
replacements.set('daemon/network/dns/upstream.ts', { askByUdp(server: NameServer) {
  const { promise, reject } = Promise.withResolvers()
  pending.add(server)
  return { reply: promise.finally(() => pending.delete(server)), cancel: () => reject(new Error('cancelled')) }
} })
const { DnsServers } = await importCopy<typeof import('./servers.ts')>('daemon/network/dns/servers.ts')

/** A node whose tasks are all on one internal network. */
function world(t: ExecutionContext) {
  pending.clear()
  const state = memoryState()
  state.networks.add({ id: 'n', name: 'n', subnet: '10.9.0.0/24', internal: true } as NetworkRecord)
  const selected = new Map<string, object>()
  const servers = new DnsServers({ state, directory: new Directory(state), policies: { selected } }, new FakeClock(),
    pino({ level: 'silent' }))
  t.teardown(() => servers.close())
  /** Returns a function that sends one query from the new task. */
  const serve = (name: string, dns = ['10.9.0.53', '10.9.0.54']) => {
    servers.look({ id: name, name, dns, endpoints: [{ network: 'n' }] } as TaskRecord)
    return () => answers.get(`tm-${name}`)!(QUERY, false)
  }
  return { selected, serve, servers }
}

test.serial('on internal networks, only the servers of --dns are queried, from the namespace of the task', t => {
  const { serve } = world(t)
  void serve('plain', [])()
  void serve('web')()
  t.deepEqual([...pending], [{ address: '10.9.0.53', port: 53, netns: 'tm-web' }])
})

test.serial('the pending queries of a task end with it', async t => {
  const { serve, servers } = world(t)
  const reply = serve('web')()
  servers.end({ id: 'web' })
  await reply
  t.deepEqual([...pending], [])
  t.like(servers.counts(), { 'dns.servfail': 1, 'dns.upstream_late': 0 })
})

test.serial('a query fails early, with the reason, only if an enforcing policy denies every server', async t => {
  const { selected, servers } = world(t)
  const task = { id: 'web', name: 'web', dns: ['192.0.2.53', '192.0.2.54'], endpoints: [{ network: 'n' }] } as TaskRecord
  const ask = (isAudit: boolean, cidr: string) => {
    const policies = [{ spec: { egress: [{ peers: [{ cidr }], ports: [] }] } }]
    selected.set('web', { identity: {}, egress: { isAudit, policies } })
    const notes: string[] = []
    const reply = servers.namesFor(task).reply(readQuery(QUERY).query, { isTcp: false, limitOctets: 512 },
      note => notes.push(note))
    return { notes, reply }
  }
  for (const { notes } of [ask(true, '10.0.0.0/8'), ask(false, '192.0.2.54/32')]) t.notRegex(notes.join(), /policy/)
  const { notes, reply } = ask(false, '10.0.0.0/8')
  t.is(dnsPacket.decode(await reply).rcode, 'SERVFAIL')
  t.regex(notes.join('\n'), /no egress policy allows task web to query 192.0.2.53, 192.0.2.54.*within 100 ms: SERVFAIL$/s)
})

test.serial('only a pod under an enforced egress policy is refused, from its next query on', t => {
  const { selected, serve, servers } = world(t)
  const restriction = { isAudit: false, policies: [] }
  const pod = { pod: { namespace: 'shop', name: 'web' } }
  // Without a network, it may ask the host's name servers.
  servers.look({ id: 'web', name: 'web', endpoints: [] } as unknown as TaskRecord)
  const rcodeOf = (reply: Buffer | Promise<Buffer>) => (Buffer.isBuffer(reply) ? dnsPacket.decode(reply).rcode : 'forwarded')
  const askWith = (selection: object) => {
    selected.set('web', selection)
    return rcodeOf(answers.get('tm-web')!(QUERY, false))
  }
  t.is(askWith({ identity: pod, ingress: restriction, egress: null }), 'forwarded')
  t.is(askWith({ identity: pod, egress: restriction }), 'REFUSED')
  t.is(askWith({ identity: pod, egress: { ...restriction, isAudit: true } }), 'forwarded')
  t.is(askWith({ identity: {}, egress: restriction }), 'forwarded', 'a task, or a container of Nomad or podman')

  selected.set('inner', { identity: pod, egress: restriction })
  t.is(rcodeOf(serve('inner', [])()), 'REFUSED', 'not the NXDOMAIN of the cluster')
})

test.serial('the limit of pending queries applies to all tasks together', t => {
  const { serve, servers } = world(t)
  for (let task = 0; task < FORWARDS_MAX / TASK_FORWARDS_MAX; task++) {
    Array.from({ length: TASK_FORWARDS_MAX }, serve(`task${task}`))
  }
  void serve('last')()
  t.like(servers.counts(), { 'dns.forwarded': FORWARDS_MAX, 'dns.forwards_full': 1 })
})
