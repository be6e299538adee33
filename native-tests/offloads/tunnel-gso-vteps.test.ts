// Tunnel GSO towards static VTEPs, its setting, and the life of its device.
import { sized } from '../../src/base/sizes.test-kit.ts'
import { useLab } from '../harness/lab.ts'
import { streamServer, untilStreams } from '../harness/stream-server.ts'
import { CLIENT_ADDRESS, setOffloads } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'
import { restartWith, startWith } from './plane-settings.ts'
import { checkUsesTun, framesThroughTun, hasTunnelGso, untilReason } from './tunnel-gso-lab.ts'

const lab = useLab({ nodes: 2, timers: { reconcileSeconds: 1 },
  needs: { tools: ['curl', 'ethtool'], links: ['vxlan'] } })
const B = 'node2/b'
const URL = 'http://10.0.1.11:8000'

const hasDevice = async (): Promise<boolean> => (await lab.run('node1', 'ip', 'link', 'show', 'dev', 'tm-gso')).code === 0

lab.test('another tapmesh passes the probe, also after the device was deleted', async t => {
  await lab.createNetwork('mynet', lab.nodes)
  await lab.runTask('node1', 'a', 'mynet,ip=10.0.1.11', ...streamServer(8000))
  await lab.bareTask('node2', 'b', 'mynet,ip=10.0.1.12')
  await untilStreams(lab, B, URL)
  await checkUsesTun(t, lab, B, URL)
  await lab.run('node1', 'ip', 'link', 'delete', 'dev', 'tm-gso')
  await checkUsesTun(t, lab, B, URL)
})

lab.test('the device gets its MAC back after another program, such as udev, has changed it', async t => {
  const other = '02:00:00:00:00:01'
  if (await hasTunnelGso(lab)) {
    await lab.out('node1', 'ip', 'link', 'set', 'dev', 'tm-gso', 'address', other)
    await until('the MAC is restored', async () =>
      !(await lab.out('node1', 'ip', 'link', 'show', 'dev', 'tm-gso')).includes(other))
  }
  await checkUsesTun(t, lab, B, URL)
})

lab.test('it is not used on a veth without TSO, where only the sockets batch', async t => {
  await lab.out('node1', 'ethtool', '-K', 'eth1', 'tso', 'off')
  await untilReason(lab, '192.168.56.12', /slower/, () => framesThroughTun(lab, B, URL))
  t.equal(await framesThroughTun(lab, B, URL), 0)
  await setOffloads(lab, 'on', ['node1'])
})

lab.test('a kernel VXLAN device does not reply to the probe', async t => {
  await lab.client('node1').addVtep({ address: CLIENT_ADDRESS })
  await lab.sh('client', `
    ip link add name vx0 mtu 1450 type vxlan id 4097 local ${CLIENT_ADDRESS} remote 192.168.56.11 dev eth1 dstport 4789
    ip address add 10.0.1.101/24 dev vx0
    ip link set dev vx0 up`)
  await untilStreams(lab, 'client', URL)
  await untilReason(lab, CLIENT_ADDRESS, /no reply/, () => framesThroughTun(lab, 'client', URL))
  t.equal(await framesThroughTun(lab, 'client', URL), 0)
})

lab.test('with the setting on, it receives a download intact, unsegmented and segmented', async t => {
  await restartWith(lab, 'node1', { tunnelGso: 'on' })
  await untilStreams(lab, 'client', URL)
  for (const offloads of ['on', 'off'] as const) {
    await setOffloads(lab, offloads, ['node1', 'client'])
    const frames = await framesThroughTun(lab, 'client', URL, sized(10_000_000, 50_000_000))
    t.equal(frames > 0, await hasTunnelGso(lab), `${frames} frames with offloads ${offloads}`)
  }
})

lab.test('the device ends with a killed daemon, and the setting off creates none', async t => {
  await lab.daemon('node1', 'kill')
  await until('the device is gone', async () => !await hasDevice())
  await startWith(lab, 'node1', { tunnelGso: 'off' })
  await untilStreams(lab, B, URL)
  t.equal(await framesThroughTun(lab, B, URL), 0)
  t.notOk(await hasDevice())
  t.match(await lab.tapmesh('node1', 'status'), 'Tunnel GSO not in use (plane.tunnelGso is off)')
})
