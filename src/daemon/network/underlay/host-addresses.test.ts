// The addresses at which other hosts may reach a machine.
import test from 'ava'
import { addressesText, hostAddresses } from './host-addresses.ts'

const at = (device: string, address: string, isUp = true) =>
  ({ device, address, prefix: 24, mtu: 1500, isUp })

const rows: [name: string, there: ReturnType<typeof at>[], found: string][] = [
  ['a machine of Vagrant', [at('lo', '127.0.0.1'), at('eth0', '10.0.2.15'),
    at('eth1', '192.168.56.11')], '10.0.2.15 (eth0) and 192.168.56.11 (eth1)'],
  ['one network card, and what Docker and tapmesh have made', [at('eth0', '192.0.2.7'),
    at('docker0', '172.17.0.1'), at('docker_gwbridge', '172.18.0.1'),
    at('br-0123456789ab', '172.19.0.1'), at('tapmesh_gw', '172.20.0.1'),
    at('tm-ingress', '10.0.0.3'), at('veth1a2b3c4', '10.9.0.1')], '192.0.2.7 (eth0)'],
  ['what containers and virtual machines of others have', [at('cni0', '10.42.0.1'),
    at('flannel.1', '10.42.0.0'), at('cilium_host', '10.0.0.5'), at('virbr0', '192.168.122.1'),
    at('lxdbr0', '10.1.1.1'), at('kube-ipvs0', '10.96.0.1'), at('ens3', '192.0.2.7')],
  '192.0.2.7 (ens3)'],
  ['a bridge that somebody has made by hand, and a VPN', [at('br0', '192.0.2.7'),
    at('br-lan', '192.0.2.130'), at('wg0', '10.8.0.2')],
  '192.0.2.7 (br0), 192.0.2.130 (br-lan) and 10.8.0.2 (wg0)'],
  ['a second address of one device is no choice', [at('eth0', '192.0.2.7'),
    at('eth0', '192.0.2.100')], '192.0.2.7 (eth0)'],
  ['an interface with only IPv6 is no choice on an IPv4 host', [at('eth0', '192.0.2.7'), at('eth0', 'fd00::7'),
    at('wg0', 'fd00:1::7')], '192.0.2.7 (eth0)'],
  ['an IPv6-only host with Docker', [at('lo', '127.0.0.1'), at('docker0', '172.17.0.1'), at('eth0', 'fd00::7'),
    at('eth0', 'fd00::8')], 'fd00::7 (eth0)'],
  ['a device that is down, and one without DHCP', [at('eth0', '192.0.2.7', false),
    at('eth1', '169.254.3.4')], 'none'],
]
for (const [name, there, found] of rows) {
  test(name, t => t.is(addressesText(hostAddresses(there)), found))
}
