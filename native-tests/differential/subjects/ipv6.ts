// Bridge networks with and without IPv6, and their published ports for IPv6 clients.
import { EVERY_KIND, NODE1, publish, VIA_HOST, withTraffic } from '../traffic.ts'

const NODE1_IPV6 = 'fd00:56::11'

export const scenario = withTraffic(async traffic => {
  await traffic.createNetworks({ dual: '-d bridge --ipv6 --subnet fd00:29:1::/64', app: '-d bridge' })
  await traffic.serveOnHosts('node1')
  await traffic.run('web', `--network dual --ip6 fd00:29:1::100 ${publish(8061)}`)
  await traffic.run('user', '--network dual')
  await traffic.run('old', `--network app ${publish(8062)}`)

  await traffic.layout('dual-stack bridge', 'web')
  // The host sends from another address until the gateway's has passed duplicate address detection.
  await traffic.reaches({ 'the gateway': ['user', 'fd00:29:1::1'] })
  await traffic.reaches({
    'neighbor by address': ['user', 'fd00:29:1::100', 7000, EVERY_KIND],
    'neighbor by name': ['user', 'web/6'],
    'neighbor over IPv4': ['user', 'web'],
    "the host's address": ['user', NODE1_IPV6, 7000, VIA_HOST],
    'from the host': ['node1', 'fd00:29:1::100'],
    'published port over IPv4': ['client', NODE1, 8061],
    'published port': ['client', NODE1_IPV6, 8061],
    'published port through loopback': ['node1', '::1', 8061],
    'its own published port': ['web', NODE1_IPV6, 8061, VIA_HOST],
    'published port of an IPv4 container': ['client', NODE1_IPV6, 8062],
    'published port of an IPv4 container through loopback': ['node1', '::1', 8062],
  })
  await traffic.misses({ 'from an IPv4 container': ['old', NODE1_IPV6] })
})
