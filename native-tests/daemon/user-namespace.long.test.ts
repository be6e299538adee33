// The daemon in a user namespace, as in an unprivileged LXC container.
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, needs: { tools: ['curl'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const BUFFER_BYTES = 8 << 20

lab.test('the daemon runs tasks in a user namespace, and reports what the kernel refuses', async t => {
  await lab.daemon(NODE, 'stop')
  const daemon = lab.start(NODE, 'unshare', '-Urmn', 'sh', '-ec',
    `mount -t tmpfs netns /run/netns; ip link set dev lo up
    ip link add name eth1 up type veth peer name peer; ip link set dev peer up; ip address add 192.168.56.11/24 dev eth1
    exec tapmesh daemon >/run/daemon.log 2>&1`)
  await until('the daemon responds', () => lab.status(NODE).then(() => true, () => false))
  t.match(await lab.out(NODE, 'cat', '/run/daemon.log'), 'running in a user namespace')

  await lab.sh(NODE,
    'mkdir /run/www; echo hello >/run/www/index.html; tapmesh init; tapmesh network create --attachable net')
  await lab.sh(NODE, 'tapmesh service create --name web --network net -p 8080:80 -- busybox httpd -f -h /run/www')
  t.equal(await lab.sh(NODE, 'tapmesh run --rm --network net -- curl -sS web'), 'hello\n')

  const { stdout: report } = await lab.run(NODE, 'tapmesh', 'doctor')
  t.comment(report)
  const pid = (await lab.out(NODE, 'cat', '/run/tapmesh/tapmesh.pid')).trim()
  const inside = (...command: string[]) => lab.run(NODE, 'nsenter', '-t', pid, '-n', ...command)
  const { code } = await inside('curl', '-m', '10', '192.168.56.11:8080')
  t.equal(report.includes('does not let a user namespace rewrite packets'), code !== 0)
  t.notMatch(report, 'family=ipv4')
  const sizes = /rb(\d+),t\d+,tb(\d+)/.exec((await inside('ss', '-ulnm', 'sport', '4789')).stdout)!.slice(1)
  t.equal(report.includes('net.core.rmem_max'), sizes.some(size => Number(size) < 2 * BUFFER_BYTES))

  await lab.tapmesh(NODE, 'leave', '--force')
  await lab.sh(NODE, `kill ${pid}`)
  await daemon.exited()
  await lab.daemon(NODE, 'start')
})
