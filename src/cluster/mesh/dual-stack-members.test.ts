import test from 'ava'
import { DualStackMembers } from './dual-stack-members.ts'

const at = (host: string) => ({ host, port: 7946 })

test('a dual-stack member is translated both ways, and follows new addresses', t => {
  const members = new DualStackMembers()
  members.learn('192.0.2.1', 'fd00::1', true)
  t.deepEqual([members.route(at('192.0.2.1')), members.senderOf(at('fd00::1'))], [at('fd00::1'), at('192.0.2.1')])
  members.learn('192.0.2.9', 'fd00::1', true)
  members.learn('192.0.2.1', 'fd00::1', false)
  t.deepEqual(members.senderOf(at('fd00::1')), at('192.0.2.9'), 'news of the old address does not bring it back')
  members.learn('192.0.2.9', undefined, true)
  t.deepEqual(members.route(at('192.0.2.9')), at('192.0.2.9'))
})

test('an IPv6-only member takes over the IPv6 address of a former dual-stack member', t => {
  const members = new DualStackMembers()
  members.learn('192.0.2.1', 'fd00::1', true)
  members.learn('fd00::1', undefined, true)
  members.learn('192.0.2.1', 'fd00::1', false)
  t.deepEqual(members.senderOf(at('fd00::1')), at('fd00::1'))
})
