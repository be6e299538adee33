// Services with ports in `host` mode, without a network, with an overlay, and beside an ingress port.
import { CLIENT, EVERY_KIND, NODE1, NODE2, publishOnHost, VIA_HOST, withTraffic } from '../traffic.ts'

const SERVICES = [
  { title: 'only host-mode ports', name: 'lone', port: 8051, options: '' },
  { title: 'with an overlay', name: 'linked', port: 8052, options: '--network front' },
]

export const scenario = withTraffic(async traffic => {
  await traffic.createNetworks({ front: '-d overlay', vault: '-d overlay --internal', app: '-d bridge' })
  await traffic.serveOnHosts('client')
  await traffic.createService('far', '--network front', 'node2')
  await traffic.createService('portless', '')
  await traffic.createService('closed', `--network vault ${publishOnHost(8055)}`)
  await traffic.run('bridged', '--network app')
  await traffic.layout('no port and no network', 'portless')
  await traffic.layout('with an internal overlay', 'closed')

  for (const { title, name, port, options } of SERVICES) {
    await traffic.createService(name, `${options} ${publishOnHost(port)}`)
    await traffic.layout(title, name)
    await traffic.reaches({
      [`${title}, from the LAN`]: ['client', NODE1, port, EVERY_KIND],
      [`${title}, from the host`]: ['node1', NODE1, port],
      [`${title}, through loopback`]: ['node1', '127.0.0.1', port],
      [`${title}, its own port`]: [name, NODE1, port, VIA_HOST],
      [`${title}, from a task on the node`]: ['portless', NODE1, port, VIA_HOST],
      [`${title}, from a bridge`]: ['bridged', NODE1, port, VIA_HOST],
      [`${title}, from a task on another node`]: ['far', NODE1, port],
      [`${title}, to the LAN`]: [name, CLIENT],
    })
    await traffic.misses({ [`${title}, through another node`]: ['client', NODE2, port] })
  }
  await traffic.createService('mixed', `-p 8054:7000 ${publishOnHost(8053)}`)
  await traffic.layout('with an ingress port', 'mixed')
  await traffic.reaches({
    'with an ingress port, from the LAN': ['client', NODE1, 8053, EVERY_KIND],
    'with an overlay, from that overlay': ['far', 'tasks.linked'],
    'between tasks without a network': ['portless', await traffic.address('lone', 'default')],
  })
  // tapmesh serves this port, so the client must be patient.
  await traffic.reaches({ 'with an internal overlay, from the LAN': ['client', NODE1, 8055] })
})
