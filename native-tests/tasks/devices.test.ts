// --device, as containers observe it. The device files have the numbers of /dev/zero and /dev/full.
// job: task-privileges
import type { TaskRun } from '../../src/api/client.ts'
import { loadImage, makeRootfs } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { taskOutput, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', needs: { tools: ['crun', 'tar'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const ROOT = '/var/lib/devices'
const IMAGE = 'localhost/devices:1'
const HOST = '/run/devices'
const KINDS = { rootfs: { runtime: 'crun', rootfs: ROOT }, image: { image: IMAGE } } as const
/** Prints what can be done with each device. */
const accessTo = (...paths: string[]): string =>
  `for path in ${paths.join(' ')}; do (: <$path) && printf r; (: >$path) && printf w; printf ,; done 2>/dev/null`

const client = () => lab.client(NODE)
const inside = (task: string, script: string) => lab.tapmesh(NODE, 'exec', task, 'sh', '-c', script)

async function output(options: Partial<TaskRun>, script: string): Promise<string> {
  await lab.bareTask(NODE, 'once', 'mynet', { image: IMAGE, ...options, command: ['sh', '-c', script] })
  await client().waitTask('once')
  const text = await taskOutput(lab, NODE, 'once')
  await client().removeTask('once')
  return text
}

const refusal = (options: Partial<TaskRun>) => lab.bareTask(NODE, 'refused', 'mynet', { command: ['true'], ...options })

lab.test('device files on a file system with nodev, and an image with links', async () => {
  await lab.createNetwork('mynet', [NODE])
  await makeRootfs(lab, NODE, ROOT)
  await lab.sh(NODE, `mkdir -p ${HOST} /run/outside ${ROOT}/dev; mount -t tmpfs -o nodev tmpfs ${HOST}; cd ${HOST}
    mkdir -p by-id card/sub; mknod -m 660 zero c 1 5; chown 7:44 zero; ln -s ../zero by-id/usb-0:1
    mknod card/a c 1 5; mknod card/sub/b c 1 7; touch card/file
    ln -s ../../../../../../../../run/outside ${ROOT}/up; ln -s /run/outside/file ${ROOT}/absolute
    ln -s /elsewhere ${ROOT}/dev/stick`)
  await loadImage(lab, NODE, IMAGE, ROOT, {})
})

lab.test('permissions apply to the command, exec and health checks, also after a restart of the daemon', async t => {
  const probe = accessTo('/dev/in', '/dev/out', '/dev/net/tun')
  const devices = [`${HOST}/zero:/dev/in:r`, `${HOST}/card/sub/b:/dev/out:w`, '/dev/net/tun']
  for (const [name, kind] of Object.entries(KINDS)) {
    const command = ['sh', '-c', `${probe}; echo; exec sleep 1000`]
    const health = { command: ['sh', '-c', probe], intervalMs: 500 }
    await lab.bareTask(NODE, name, 'mynet', { ...kind, devices, command, health, readOnly: name === 'image' })
  }
  await lab.daemon(NODE, 'restart')
  for (const name of Object.keys(KINDS)) {
    t.equal(await inside(name, probe), 'r,w,rw,')
    t.equal(await until('a check', async () => (await lab.task(NODE, name)).health?.output || false), 'r,w,rw,')
    t.equal(await until('output', async () => await taskOutput(lab, NODE, name) || false), 'r,w,rw,')
    await client().removeTask(name, true)
  }
})

lab.test('a device keeps its owner and mode, which the task cannot change', async t => {
  const devices = [`${HOST}/by-id/usb-0:1:/dev/stick`]
  const script = `chmod 666 /dev/stick 2>/dev/null; stat -c '%u:%g %a' /dev/stick; ${accessTo('/dev/stick')}`
  t.equal(await output({ devices }, script), '7:44 660\nrw,')
  t.equal(await output({ devices, user: '1000' }, script), '7:44 660\n,')
  t.equal(await output({ devices, user: '1000', groups: ['44'] }, script), '7:44 660\nrw,')
})

lab.test('a directory gives its devices, and a device can replace a standard one', async t => {
  const devices = [`${HOST}/card/:/dev/card`, '/dev/zero:/dev/random']
  const script = "stat -c '%n %t:%T' $(find /dev/card ! -type d | sort) /dev/random"
  t.equal(await output({ devices }, script), '/dev/card/a 1:5\n/dev/card/sub/b 1:7\n/dev/random 1:5')
})

lab.test('links are followed inside the container', async t => {
  for (const kind of Object.values(KINDS)) {
    const options = { image: undefined, ...kind, devices: ['/dev/zero:/up/zero', '/dev/full:/absolute'] }
    t.equal(await output(options, 'stat -Lc %t:%T /up/zero /absolute'), '1:5\n1:7')
  }
  t.equal(await lab.sh(NODE, 'ls -A /run/outside'), '')
  const mounts = [{ type: 'bind', source: `${HOST}/by-id`, target: '/dev/by-id' } as const]
  const devices = [`${HOST}/by-id/usb-0:1:/dev/by-id/usb-0:1`]
  t.equal(await output({ mounts, devices }, 'stat -Lc %t:%T /dev/by-id/*'), '1:5')
})

lab.test('what cannot work is refused, and leaves no task', async t => {
  await t.rejects(refusal({ devices: ['/dev/zero'] }), /requires an image or --rootfs/)
  await t.rejects(refusal({ image: IMAGE, devices: [`${HOST}/card/file`] }), /neither a device nor/)
  await t.rejects(refusal({ image: IMAGE, devices: ['/dev/null:/dev/a:r'] }), /needs the null device/)
  t.same(await client().tasks(), [])
})

lab.test('a service waits for its device, and finds it again under another number', async t => {
  await client().createService({
    name: 'hub',
    image: IMAGE,
    command: ['sleep', '1000'],
    devices: [`${HOST}/late:/dev/stick`],
    restart: { delayMs: 200 },
  })
  const error = await until('a rejection',
    async () => (await client().serviceTasks('hub')).find(({ state }) => state === 'rejected')?.error)
  t.match(error, `cannot add device ${HOST}/late on ${NODE}: it does not exist; check the path, or use --constraint`)
  await lab.sh(NODE, `ln -s zero ${HOST}/late`)
  const [first] = await untilRunning(lab, NODE, 'hub', 1)
  t.equal(await inside(first!.container!, 'stat -c %t:%T /dev/stick'), '1:5')
  await lab.sh(NODE, `ln -sf card/sub/b ${HOST}/late`)
  await client().stopTask(first!.container!, 0)
  const second = await until('another task',
    async () => (await client().serviceTasks('hub')).find(({ id, state }) => state === 'running' && id !== first!.id))
  t.equal(await inside(second.container!, 'stat -c %t:%T /dev/stick'), '1:7')
  await client().removeService('hub')
  await until('its tasks are gone', async () => (await client().tasks()).length === 0)
})

lab.test('permissions are enforced without the controller of cgroup v1, and refused without any cgroup', async t => {
  const hide = async (filter: string): Promise<void> => {
    await lab.sh(NODE,
      `for point in $(findmnt -rno TARGET ${filter} | sort -u); do mount -t tmpfs -o ro hide $point; done`)
    await lab.daemon(NODE, 'restart')
  }
  const devices = ['/dev/zero:r', '/dev/full:w', '/dev/urandom:m', '/dev/net/tun']
  await hide('-t cgroup -O devices')
  t.equal(await output({ devices }, accessTo('/dev/zero', '/dev/full', '/dev/urandom', '/dev/net/tun')), 'r,w,,rw,')
  await hide('-t cgroup2')
  await t.rejects(refusal({ image: IMAGE, devices }), /cannot restrict device \/dev\/zero on this node/)
  t.equal(await output({ devices: ['/dev/net/tun:rw'] }, accessTo('/dev/net/tun')), 'rw,')
})
