// Containers without a network namespace of their own: `--network container:NAME`, and `host`; and one with `none`.
import { CLIENT, NODE1, VIA_HOST, withTraffic } from '../traffic.ts'

export const scenario = withTraffic(async traffic => {
  await traffic.createNetworks({ app: '-d bridge', across: '-d overlay --attachable' })
  await traffic.serveOnHosts('client')
  for (const [network, port] of [['app', 8031], ['across', 8032]] as const) {
    const [owner, guest, neighbor] = [`owner-${network}`, `guest-${network}`, `neighbor-${network}`]
    await traffic.run(owner, `--network ${network} -p ${port}:7001 -p ${port}:7001/udp`)
    await traffic.run(guest, `--network container:${owner}`, { port: 7001 })
    await traffic.run(neighbor, `--network ${network}`)
    await traffic.layout(network, guest)
    await traffic.reaches({
      [`${network}, the owner through loopback`]: [guest, '127.0.0.1'],
      [`${network}, a neighbor`]: [guest, neighbor],
      [`${network}, the LAN`]: [guest, CLIENT],
      [`${network}, by the owner's name`]: [neighbor, owner, 7001],
      [`${network}, the owner's published port`]: ['client', NODE1, port],
    })
    await traffic.misses({ [`${network}, by its own name`]: [neighbor, guest, 7001] })
  }

  await traffic.run('on-host', '--network host', { port: 7003 })
  await traffic.run('alone', '--network none')
  await traffic.layout('none', 'alone')
  await traffic.reaches({
    'host, from the LAN': ['client', NODE1, 7003],
    'host, from a bridge': ['neighbor-app', NODE1, 7003, VIA_HOST],
    'host, a published port': ['on-host', '127.0.0.1', 8031],
  })
  await traffic.misses({ 'none, the LAN': ['alone', CLIENT] })
})
