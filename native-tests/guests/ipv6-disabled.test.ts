// A node that has forwarded IPv6 boots with ipv6.disable=1, which removes /proc/sys/net/ipv6. IPv4 keeps working.
import t from 'tap'
import type { TaskView } from '../../src/api/client.ts'
import { Guest, SYSTEMD_ADDRESS } from './guest.ts'
import { SystemdNode } from './systemd-node.ts'

const guest = await Guest.boot('systemd')
t.teardown(() => guest.stop())
const node = new SystemdNode(guest)

/** Waits in the guest, whose clock does not depend on the load of the host. */
const download = (address: string): Promise<string> =>
  guest.out('curl', '-sS', '--max-time', '2', '--retry', '60', '--retry-delay', '1', '--retry-all-errors', '--fail',
    `http://${address}/index.html`)

async function addressOf(service: string, taskCount: number): Promise<string> {
  const [newest] = await node.untilRunning(service, taskCount)
  const { endpoints } = (await node.get<TaskView[]>('tasks')).find(({ name }) => name.endsWith(newest!.id))!
  return endpoints.find(({ network }) => network !== 'ingress')!.address
}

async function serve(name: string, network: object, ports: readonly object[] = []): Promise<void> {
  await node.post('networks', { name, ...network })
  await node.post(`networks/${name}/expose`, {})
  await node.post('services', { name, networks: [{ network: name }], ports,
    command: ['busybox', 'httpd', '-f', '-h', '/srv'] })
}

t.test('the node forwards IPv6', async t => {
  await guest.write('/etc/tapmesh/tapmesh.yaml', `underlay:\n  address: ${SYSTEMD_ADDRESS}\n`)
  await guest.sh('echo page >/srv/index.html; systemctl enable --now tapmesh')
  await node.post('cluster/init', {})
  await serve('dual', { ipv6: true }, [{ published: 8080, target: 80 }])
  t.equal(await download(await addressOf('dual', 1)), 'page')
  t.equal(await guest.out('cat', '/proc/sys/net/ipv6/conf/all/forwarding'), '1')
})

t.test('without IPv6, the published port and the exposed network return', async t => {
  await guest.reboot({ kernelArguments: ['ipv6.disable=1'] })
  await guest.sh('test ! -e /proc/sys/net/ipv6; systemctl start tapmesh')
  t.equal(await download(`${SYSTEMD_ADDRESS}:8080`), 'page')
  t.equal(await download(await addressOf('dual', 2)), 'page')
})

t.test('a new IPv4 network can be exposed', async t => {
  await serve('plain', {})
  t.equal(await download(await addressOf('plain', 1)), 'page')
  t.notMatch(await guest.out('journalctl', '--boot', '--unit', 'tapmesh'), 'ENOENT')
})
