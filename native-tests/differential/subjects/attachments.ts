// Containers on several networks, from the start or after `network connect`: which one has the default route and the ports.
import { CLIENT, EVERY_KIND, NODE1, publish, withTraffic } from '../traffic.ts'

export const scenario = withTraffic(async (traffic, side) => {
  // Docker orders networks by name, so the internal one and the overlay have the first names.
  await traffic.createNetworks({
    across: '-d overlay --attachable',
    backend: '-d bridge --internal',
    early: '-d bridge',
    late: '-d bridge',
  })
  await traffic.serveOnHosts('client')
  for (const network of ['backend', 'early', 'late']) await traffic.run(`on-${network}`, `--network ${network}`)
  await traffic.run('on-across', '--network across', { node: 'node2' })
  // Docker sometimes fails to start a container with several networks if the node does not have the overlay yet.
  await traffic.run('keeper', '--network across')

  async function observe(name: string, container: string, port: number, networks: readonly string[]): Promise<void> {
    await traffic.layout(name, container)
    await traffic.reaches({
      [`${name}, published port`]: ['client', NODE1, port, EVERY_KIND],
      [`${name}, to the LAN`]: [container, CLIENT],
      ...Object.fromEntries(networks.flatMap(network => [
        [`${name}, from ${network}`, [`on-${network}`, container]],
        [`${name}, to ${network}`, [container, `on-${network}`]],
      ])),
    })
  }

  const STARTED = {
    'two bridges': ['early', 'late'],
    'two bridges in reverse order': ['late', 'early'],
    'internal and other bridge': ['backend', 'late'],
    'overlay and bridge': ['across', 'late'],
  }
  for (const [index, [name, networks]] of Object.entries(STARTED).entries()) {
    await traffic.run(`multi${index}`, `--network ${networks.join(' --network ')} ${publish(8010 + index)}`)
    await observe(name, `multi${index}`, 8010 + index, networks)
  }
  await traffic.misses({ 'its address on another bridge': ['on-late', await traffic.address('multi0')] })

  await traffic.run('moving', `--network late ${publish(8020)}`)
  await side.sh('docker network connect early moving')
  await observe('connected', 'moving', 8020, ['early', 'late'])
  await side.sh('docker network disconnect early moving')
  await observe('disconnected', 'moving', 8020, ['late'])
  await traffic.misses({ 'name after a disconnect': ['on-early', 'moving'] })
  await side.sh('docker network connect early moving; docker network disconnect late moving')
  await observe('first network replaced', 'moving', 8020, ['early'])
  await side.sh('docker restart moving')
  await observe('restarted', 'moving', 8020, ['early'])

  await traffic.run('opened', `--network backend ${publish(8021)}`)
  await side.sh('docker network connect late opened')
  await observe('internal, then connected', 'opened', 8021, ['backend', 'late'])
  await traffic.run('joined', `--network across ${publish(8022)}`)
  await side.sh('docker network connect late joined')
  await observe('overlay, then connected', 'joined', 8022, ['across', 'late'])
  await traffic.run('extended', `--network late ${publish(8023)}`)
  await side.sh('docker network connect across extended')
  await observe('bridge, then an overlay', 'extended', 8023, ['across', 'late'])
})
