// Containers on one bridge network each: their layout and names, their neighbors, the host and the outside.
import { CLIENT, EVERY_KIND, INET, NODE1, VIA_HOST, withTraffic } from '../traffic.ts'

export const scenario = withTraffic(async (traffic, side) => {
  await traffic.createNetworks({
    app: '-d bridge --subnet 172.29.1.0/24',
    other: '-d bridge',
    closed: '-d bridge --internal --subnet 172.29.3.0/24',
  })
  await traffic.serveOnHosts('node1', 'client', 'inet')
  await traffic.run('plain', '')
  await traffic.run('plain2', '--link plain:linked')
  await traffic.run('web', '--network app --network-alias www --hostname custom --ip 172.29.1.100')
  await traffic.run('user', '--network app --add-host host.docker.internal:host-gateway')
  await traffic.run('stranger', '--network other')
  await traffic.run('db', '--network closed')
  await traffic.run('db2', '--network closed')
  // On its port, only this server responds to a broadcast.
  await traffic.run('beacon', '--network app', { port: 7001 })
  const [plain, web, stranger, db] = await Promise.all([traffic.address('plain'), traffic.address('web'),
    traffic.address('stranger'), traffic.address('db')])

  await traffic.layout('default bridge', 'plain')
  await traffic.layout('user bridge', 'web')
  await traffic.layout('internal bridge', 'db')
  await side.probe('web', {
    'MTU': 'cat /sys/class/net/eth0/mtu',
    'name server on a user bridge': 'grep nameserver /etc/resolv.conf',
    'reverse lookup of a neighbor': '/usr/bin/dig +short -x $(/usr/bin/dig +short user)',
    'ping to the gateway': 'ping -c 1 -W 20 172.29.1.1 | grep -c "bytes from"',
  })
  await side.probe('plain', { 'name server on the default bridge': 'grep nameserver /etc/resolv.conf' })

  await traffic.reaches({
    'neighbor by address': ['user', web, 7000, EVERY_KIND],
    'neighbor by name': ['user', 'web'],
    'neighbor by alias': ['user', 'www'],
    'neighbor by hostname': ['user', 'custom'],
    'neighbor by name and network': ['user', 'web.app'],
    'itself by name': ['web', 'web'],
    'neighbor on the default bridge': ['plain2', plain],
    'link on the default bridge': ['plain2', 'linked'],
    'neighbor on an internal bridge': ['db2', 'db'],
    'broadcast to the subnet': ['web', '172.29.1.255', 7001, ['unconnected']],
    'limited broadcast': ['web', '255.255.255.255', 7001, ['unconnected']],
    'multicast': ['web', '239.1.1.1', 7001, ['unconnected']],
  })
  await traffic.reaches({
    'the gateway': ['web', 'gateway'],
    'the gateway of the default bridge': ['plain', 'gateway'],
    'the gateway of an internal bridge': ['db', '172.29.3.1'],
    'host-gateway': ['user', 'host.docker.internal', 7000, VIA_HOST],
    "the host's address": ['web', NODE1, 7000, VIA_HOST],
    'the LAN': ['web', CLIENT, 7000, ['tcp', 'udp', 'fragments']],
    'the internet': ['web', INET],
    'the internet from the default bridge': ['plain', INET],
    'another bridge reaches the LAN': ['stranger', CLIENT],
    'from the host': ['node1', web, 7000, EVERY_KIND],
    'from the host to the default bridge': ['node1', plain],
    'from the host to an internal bridge': ['node1', db],
  })

  await side.lab.sh('client', `ip route add 172.29.1.0/24 via ${NODE1}`)
  await traffic.misses({
    'closed port of a neighbor': ['user', web, 7002],
    'name on the default bridge': ['plain2', 'plain2'],
    'name on another bridge': ['stranger', 'web'],
    'to another bridge': ['web', stranger],
    'from the default bridge to a user bridge': ['plain', web],
    'from a user bridge to the default bridge': ['web', plain],
    'to an internal bridge': ['web', db],
    'from an internal bridge to another': ['db', web],
    'from an internal bridge to the LAN': ['db', CLIENT],
    'from a LAN host with a route': ['client', web],
  })
  await side.lab.sh('client', 'ip route del 172.29.1.0/24')

  await side.sh('docker stop user')
  await traffic.misses({ 'name of a stopped container': ['web', 'user'] })
})
