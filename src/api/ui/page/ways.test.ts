// The three example paths use what exists: tasks on two nodes, a service, and a port on a node without a task.
import test from 'ava'
import { commandOf, probeOf } from './following.ts'
import { makeFlow } from '../map.test-kit.ts'
import { graphOf } from './map/graph.ts'
import { probeOf as probeOfFlow } from './map/probe.ts'
import { matchesOf } from './matches.ts'
import { namesOf } from './names.ts'
import { layoutView, task } from './view.test-kit.ts'
import { waysOf } from './ways.ts'
import { WORDS } from './words.ts'

test('two tasks of one network, on two nodes, preferably standalone ones', t => {
  const { direct } = waysOf(layoutView())
  t.like(direct, { vni: 4097, from: { task: { label: 'service1.1' } }, to: { task: { label: 'service2.1' } } })
  const tasks = new Map([...layoutView().tasks, task('b', '10.0.1.3', 'node1'), task('a', '10.0.1.2', 'node1')])
  t.like(waysOf(layoutView({ tasks })).direct, { from: { task: { label: 'a' } }, to: { task: { label: 'service2.1' } } })
  t.is(waysOf(layoutView({ tasks: new Map([task('a', '10.0.1.2', 'node1')]) })).direct, null)
  const near = new Map([task('a', '10.0.1.2', 'node1'), task('b', '10.0.1.3', 'node1')])
  t.like(waysOf(layoutView({ tasks: near })).direct, { to: { task: { label: 'b' } } })
})

test('a service that is known to listen is preferred, and the client is not one of its tasks', t => {
  t.like(waysOf(layoutView()).service, { from: { task: { label: 'service1.1' } }, name: 'service2', port: 80 })
  const services = new Map([...layoutView().services].slice(0, 1))
  t.like(waysOf(layoutView({ services })).service, { name: 'service1', vip: '10.9.0.0', port: null })
  t.is(waysOf(layoutView({ tasks: new Map() })).service, null)
})

test('a published port is shown on a node without a task', t => {
  t.like(waysOf(layoutView()).published,
    { name: 'service2', node: 'node1', address: '10.8.0.0', port: 8080, target: 80, isAway: true })
  t.is(waysOf(layoutView({ services: new Map() })).published, null)
})

test('a port with a host address is shown with it, and is not offered on every node', t => {
  const port = { published: 8080, target: 80, protocol: 'tcp', hostIp: '127.0.0.1' }
  const services = new Map([['service2', { ...layoutView().services.get('service2')!, ports: [port] }]])
  t.is(waysOf(layoutView({ services })).published, null)
  t.deepEqual([WORDS.en.port(port), WORDS.zh.port(port)], ['port 127.0.0.1:8080 → 80', '端口 127.0.0.1:8080 → 80'])
})

test('a port on a floating address can be traced, searched for and seen on the map', t => {
  const ports = [{ published: 80, target: 8000, protocol: 'tcp', hostIp: '10.8.0.20' }]
  const services = new Map([['service2', { ...layoutView().services.get('service2')!, ports }]])
  const heldBy = (node: string) => layoutView({ services, floating: new Map([['10.8.0.20', { node }]]) })
  const view = heldBy('node2')
  t.like(waysOf(view).published, { node: 'node2', address: '10.8.0.20', port: 80, isAway: false, isBound: true })
  t.is(waysOf(heldBy('')).published, null)
  t.deepEqual(matchesOf(view, '10.8.0.20').map(({ href }) => href), ['#/nodes/node2', '#/services/service2'])
  t.is(graphOf(view, []).boxes.get('service:service2')!.address, '10.8.0.20:80')
  const flow = makeFlow('outside:192.0.2.9', 'service:service2', 8000, { publishedPort: 80 })
  t.regex(probeOfFlow(flow, 'node1', 1, ports)!.whatIf!.packet, /> 10\.8\.0\.20:80$/)
})

test('a command that sends such a packet is offered', t => {
  const names = namesOf(layoutView())
  const form = { from: 'service1.1', to: 'service2', protocol: 'tcp', port: '' } as const
  const { name, node } = names.senderOf(form.from, form.to)
  t.is(node, 'node1')
  const address = names.addressOf(form.to, form.from)
  t.is(commandOf(form, name, address), `tapmesh exec service1.1.${'0'.repeat(25)} -- curl http://10.9.0.1/`)
  for (const from of ['', 'service1']) t.is(names.senderOf(from, form.to).name, name, 'only a task can reach a VIP')
  t.is(names.senderOf('', '10.8.0.0').name, '')
  t.is(commandOf({ ...form, to: 'fd00::1', port: '8080' }, '', ''), 'curl http://[fd00::1]:8080/')
  t.is(commandOf({ ...form, to: '10.8.0.0', port: '8080' }, '', ''), 'curl http://10.8.0.0:8080/')
})

test('the trace request contains exactly what the form specifies', t => {
  t.like(probeOf({ from: ' ', to: 'b', protocol: 'icmp', port: '80' }).trace, { to: 'b', protocol: 'icmp', port: undefined, from: undefined })
  t.like(probeOf({ from: 'a', to: 'web', protocol: 'tcp', port: '80' }).trace, { from: 'a', port: 80 })
})
