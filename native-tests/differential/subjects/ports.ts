// Published ports of containers on bridge networks: who reaches them, and as which address.
import { EVERY_KIND, NODE1, NODE2, publish, VIA_HOST, withTraffic } from '../traffic.ts'

export const scenario = withTraffic(async (traffic, side) => {
  await traffic.createNetworks({ app: '-d bridge', other: '-d bridge', closed: '-d bridge --internal' })
  await traffic.run('web', `--network app ${publish(8001)}`)
  await traffic.run('plain', publish(8002))
  await traffic.run('local', `--network app ${publish('127.0.0.1:8003')}`)
  await traffic.run('bound', `--network app ${publish(`${NODE1}:8004`)}`)
  await traffic.run('db', `--network closed ${publish(8005)}`)
  await traffic.run('stranger', '--network other')
  await traffic.run('remote', '', { node: 'node2' })

  await traffic.reaches({
    'from the LAN': ['client', NODE1, 8001, EVERY_KIND],
    'from the LAN to the default bridge': ['client', NODE1, 8002, EVERY_KIND],
    'from the LAN to a port on one address': ['client', NODE1, 8004],
    'from a container on another node': ['remote', NODE1, 8001],
    'from the host, through its address': ['node1', NODE1, 8001],
    'from the host, through loopback': ['node1', '127.0.0.1', 8001],
    'from the host to a loopback port': ['node1', '127.0.0.1', 8003],
  })
  await traffic.reaches({
    'its own port': ['web', NODE1, 8001, VIA_HOST],
    'its own port on the default bridge': ['plain', NODE1, 8002, VIA_HOST],
    'its own port, through the gateway': ['web', 'gateway', 8001],
    'its own port, with a connected UDP socket': ['web', NODE1, 8001, ['udp']],
    "a neighbor's port": ['local', NODE1, 8001, VIA_HOST],
    "a neighbor's port, through the gateway": ['local', 'gateway', 8001],
    "a neighbor's port on one address": ['web', NODE1, 8004],
    'from another bridge': ['stranger', NODE1, 8001, VIA_HOST],
    'from the default bridge': ['plain', NODE1, 8001, VIA_HOST],
  })
  await traffic.misses({
    'through another node': ['client', NODE2, 8001],
    'from the LAN to a loopback port': ['client', NODE1, 8003],
    'from a neighbor to a loopback port': ['web', 'gateway', 8003],
    'through loopback to a port on one address': ['node1', '127.0.0.1', 8004],
    'port on an internal bridge': ['client', NODE1, 8005],
    'from an internal bridge': ['db', NODE1, 8001],
    "from another bridge to the container's address": ['stranger', await traffic.address('web')],
  })

  await side.sh('docker restart web; docker stop plain')
  await traffic.reaches({ 'after a restart': ['client', NODE1, 8001] })
  await traffic.misses({ 'after a stop': ['client', NODE1, 8002] })
})
