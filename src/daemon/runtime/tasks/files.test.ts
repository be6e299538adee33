// What a task's own files in /etc say, and what is mounted where.
import { existsSync } from 'node:fs'
import test from 'ava'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { EndpointRecord } from '../../store/state.ts'
import { mountedAmong, namedAddresses, renderFstab, renderHosts, renderNsswitch } from './files.ts'
import { ownMount } from './own-mounts.ts'

test('hosts: the own name for each address', t => {
  const lines = renderHosts('c83ee052787a', ['10.0.1.8', '10.0.3.2']).split('\n')
  t.is(lines[0], '127.0.0.1\tlocalhost')
  t.deepEqual(lines.slice(-3), ['10.0.1.8\tc83ee052787a', '10.0.3.2\tc83ee052787a', ''])
})

test('hosts: not for the address of published ports, unless there is no other', t => {
  const networks = [{ id: 'in', vni: VNI_INGRESS }, { id: 'a', vni: 4097 }, { id: 'b', vni: 4098 }]
  const at = (...places: [network: string, address: string][]) => namedAddresses({ endpoints:
    places.map(([network, address]) => ({ network, address })) as EndpointRecord[] }, networks)
  t.deepEqual(at(['a', '10.0.1.20'], ['in', '10.0.0.26']), ['10.0.1.20'])
  t.deepEqual(at(['in', '10.0.0.26'], ['a', '10.0.1.20'], ['b', '10.0.2.3']),
    ['10.0.1.20', '10.0.2.3'])
  t.deepEqual(at(['in', '10.0.0.26']), ['10.0.0.26'])
})

test('hosts: a task without a network has its egress address', t => {
  const wayOut = { interface: 'eth0', address: '172.18.0.3', mac: '02:42:ac:12:00:03', device: 'tm0' }
  t.deepEqual(namedAddresses({ endpoints: [], wayOut }, []), ['172.18.0.3'])
  t.deepEqual(namedAddresses({ endpoints: [], wayOut: null }, []), [])
})

test('hosts: a name with a domain is found without it, too', t => {
  t.true(renderHosts('web.example.com', ['10.0.1.8']).includes('\n10.0.1.8\tweb.example.com web\n'))
})

test('nsswitch: hosts by files and DNS alone, everything else as it was', t => {
  const host = 'passwd: files systemd\nhosts:   mymachines resolve [!UNAVAIL=return] dns\nrpc: db\n'
  t.is(renderNsswitch(host), 'passwd: files systemd\nhosts: files dns\nrpc: db\n')
  t.is(renderNsswitch('# none\n'), '# none\n')
})

test('fstab: sysfs and what the host has', t => {
  t.deepEqual(renderFstab('/var/lib/my tasks/a\\b', path => path !== '/run/nscd').split('\n'), [
    'task /sys sysfs defaults 0 0',
    '/var/lib/my\\040tasks/a\\134b/resolv.conf /etc/resolv.conf none bind 0 0',
    '/var/lib/my\\040tasks/a\\134b/hosts /etc/hosts none bind 0 0',
    '/var/lib/my\\040tasks/a\\134b/hostname /etc/hostname none bind 0 0',
    '/var/lib/my\\040tasks/a\\134b/nsswitch.conf /etc/nsswitch.conf none bind 0 0',
    '',
  ])
  t.deepEqual(renderFstab('/t', path => path === '/run/nscd').split('\n'),
    ['task /sys sysfs defaults 0 0', '/t/nscd /run/nscd none bind 0 0', ''])
})

test('its files lie in /etc also when it has another one there, and upon none that it was given', t => {
  const given = (target: string) => ownMount({ type: 'volume', source: 'data', target }, () => '/none')
  const targets = (...mounts: string[]) => mountedAmong(mounts.map(given), '/t', true).map(({ target }) => target)
  t.deepEqual(targets('/etc'),
    ['/etc', '/etc/resolv.conf', '/etc/hosts', '/etc/hostname', '/etc/nsswitch.conf', '/run/nscd']
      .filter(target => target !== '/run/nscd' || existsSync(target)))
  t.is(targets('/etc/hosts').filter(target => target === '/etc/hosts').length, 1)
})
