// Tasks and containers on overlay networks: their layout, their peers on other nodes, the host and the outside.
import { CLIENT, EVERY_KIND, INET, NODE1, publish, VIA_HOST, withTraffic } from '../traffic.ts'

export const scenario = withTraffic(async (traffic, side) => {
  await traffic.createNetworks({
    front: '-d overlay --attachable --subnet 10.41.1.0/24',
    rear: '-d overlay --subnet 10.41.2.0/24',
    vault: '-d overlay --internal --subnet 10.41.3.0/24',
  })
  await traffic.serveOnHosts('node1', 'client', 'inet')
  await traffic.createService('near', '--network front')
  await traffic.createService('far', '--network front --endpoint-mode dnsrr', 'node2')
  await traffic.createService('apart', '--network rear')
  await traffic.createService('db', '--network vault')
  await traffic.createService('api', '--network vault --endpoint-mode dnsrr', 'node2')
  await traffic.run('single', `--network front ${publish(8041)}`)
  const near = await traffic.address('near')

  await traffic.layout('task', 'near')
  await traffic.layout('container', 'single')
  await traffic.layout('internal overlay', 'db')
  side.check('MTU', await traffic.exec('near', 'cat', '/sys/class/net/eth0/mtu', '/sys/class/net/eth1/mtu'))
  await side.probe('single', {
    'routes for multicast and broadcast': `ip route | awk '/^2[25][45]\\./ { print $1, $3 }'`,
  })
  await traffic.reaches({
    'task on another node': ['near', 'far', 7000, EVERY_KIND],
    'task on the same node': ['single', 'tasks.near', 7000, EVERY_KIND],
    'container on another node': ['far', 'single'],
    'task on an internal overlay': ['db', 'api'],
    'the gateway': ['near', 'gateway'],
    "the host's address": ['near', NODE1, 7000, VIA_HOST],
    'the LAN': ['near', CLIENT, 7000, ['tcp', 'udp', 'fragments']],
    'the internet': ['apart', INET],
    'published port from the LAN': ['client', NODE1, 8041, EVERY_KIND],
    'its own published port': ['single', NODE1, 8041, VIA_HOST],
    "a neighbor's published port": ['near', NODE1, 8041, VIA_HOST],
    'from the host to the egress interface': ['node1', await traffic.address('near', 'default')],
  })
  await traffic.misses({
    'closed port on another node': ['near', 'far', 7002],
    'name on another overlay': ['apart', 'far'],
    'to another overlay': ['apart', near],
    'between egress interfaces': ['apart', await traffic.address('near', 'default')],
    'from an internal overlay to the LAN': ['db', CLIENT],
    'from the host to the overlay': ['node1', near],
  })
})
