// Bind, volume and tmpfs mounts, for plain commands and in root file systems; volumes that outlive tasks, and service
// slots that stay on the node of their volume.
// job: containers 3
import type { Test } from 'tap'
import type { ServiceTaskView } from '../../src/daemon/orchestrator/services/views.ts'
import { untilEqual } from '../harness/cluster.ts'
import { awaitKernelState, type KernelState, kernelState } from '../harness/kernel-state.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, untilRunning } from '../harness/services.ts'
import { until, within } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['crun', 'chattr'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const BOX = '/var/lib/box'

const tapmesh = (...words: string[]) => lab.tapmesh(NODE, ...words)
const client = () => lab.client(NODE)
const run = (...words: string[]) => lab.run(NODE, 'tapmesh', 'run', '--rm', '--network', 'mynet', ...words)
/** The output of a shell script in a task started with these options of `run`. */
async function said(options: readonly string[], script: string): Promise<string> {
  const { code, stdout, stderr } = await run(...options, '--', 'sh', '-c', script)
  if (code !== 0) throw new Error(`${options.join(' ')}: exit ${code}: ${stdout}${stderr}`)
  return stdout.trim()
}
/** Both kinds of tasks must behave the same. */
const kinds: [name: string, options: string[]][] = [['plain', []], ['in a root file system', ['--rootfs', BOX]]]

let before: KernelState

lab.test('a network and files to mount', async t => {
  await lab.createNetwork('mynet', [NODE])
  for (const node of lab.nodes) {
    await lab.sh(node, `mkdir -p ${BOX}/bin ${BOX}/etc ${BOX}/tmp ${BOX}/var/lib/srv/here ${BOX}/var/lib/opt/full /var/lib/srv/here /var/lib/srv/away /var/lib/opt/full
      cp /bin/busybox ${BOX}/bin; chroot ${BOX} /bin/busybox --install -s /bin
      echo outside >/var/lib/srv/away/file; ln -s /var/lib/srv/away ${BOX}/var/lib/srv/link
      echo first >${BOX}/var/lib/opt/full/file; chown 33:34 ${BOX}/var/lib/opt/full /var/lib/opt/full; chmod 750 ${BOX}/var/lib/opt/full /var/lib/opt/full
      mkdir -p '/var/lib/srv/a, "b" ü/sub'; echo odd >'/var/lib/srv/a, "b" ü/file'; echo "on $(cat /proc/sys/kernel/hostname)" >/var/lib/srv/a.conf`)
  }
  before = await kernelState(lab, NODE)
  t.same(before.namespaces, [])
})

for (const [kind, options] of kinds) {
  lab.test(`files and directories of the host, ${kind}`, async t => {
    const odd = 'type=bind,"src=/var/lib/srv/a, ""b"" ü",dst=/var/lib/srv/here'
    t.equal(await said([...options, '--mount', odd], 'cat /var/lib/srv/here/file; echo new >/var/lib/srv/here/new'), 'odd')
    t.equal(await lab.out(NODE, 'cat', '/var/lib/srv/a, "b" ü/new'), 'new\n')
    t.match(await said([...options, '--mount', `${odd},ro`], '(echo x >/var/lib/srv/here/new) || cat /var/lib/srv/here/new'), /new$/)
    t.match(await said([...options, '-v', '/var/lib/srv/a.conf:/etc/hosts:ro'], 'cat /etc/hosts; (: >/etc/hosts) || echo no'),
      /^on .*\n(?:.*\n)?no$/, 'a file, also in place of one that each task has')
    await said([...options, '-v', '/var/lib/srv/made/here:/var/lib/srv/here'], ': >/var/lib/srv/here/a')
    t.equal(await lab.out(NODE, 'ls', '/var/lib/srv/made/here'), 'a\n', 'the source of -v is made')
    t.match(await run(...options, '--mount', 'type=bind,src=/var/lib/srv/none,dst=/var/lib/srv/here', '--', 'true'),
      { code: 2, stderr: /invalid mount: bind source path does not exist on node1: \/var\/lib\/srv\/none/ })
    t.match(await run(...options, '-v', '/var/lib/srv/a.conf:/var/lib/srv/here', '--', 'true'),
      { code: 2, stderr: /\/var\/lib\/srv\/a\.conf is a file, but \/var\/lib\/srv\/here is not/ })
  })

  lab.test(`nested mounts and tmpfs, ${kind}`, async t => {
    const nested = ['--mount', 'type=bind,src=/var/lib/srv/away,dst=/var/lib/srv/here/deep/er', '--tmpfs', '/var/lib/srv/here:size=1m,mode=700',
      '-v', '/var/lib/srv/a.conf:/var/lib/srv/here/conf', '-w', '/var/lib/srv/here/deep/er']
    t.match(await said([...options, ...nested], 'cat file ../../conf; stat -c %a ../..; df -k ../.. | tail -n 1; pwd'),
      /^outside\non .*\n700\n.* 1024 .*\n\/var\/lib\/srv\/here\/deep\/er$/)
    // The first mount hides the source of the second.
    t.equal(await said([...options, '--tmpfs', '/var/lib/srv', '--mount', 'type=bind,src=/var/lib/srv/away,dst=/var/lib/srv/x'],
      'cat /var/lib/srv/x/file; ls /var/lib/srv'), 'outside\nx')
  })

  lab.test(`read-only except for the mounts, ${kind}`, async t => {
    const options2 = [...options, '--read-only', '--tmpfs', '/var/lib/srv/here', '-v', 'scratch:/var/lib/opt/full']
    t.equal(await said(options2, `for at in / /tmp /etc /var/lib/srv /var/lib/srv/here /var/lib/opt/full /dev/shm; do
      (: >$at/.try) 2>/dev/null && { echo $at; rm $at/.try; }; done; echo >/dev/null; test -s /etc/hosts`),
    '/var/lib/srv/here\n/var/lib/opt/full\n/dev/shm')
    t.equal((await run(...options2, '--', 'sh', '-c', 'exit 23')).code, 23)
    await client().removeVolume('scratch')
  })

  // The kernel does not apply a mount's read-only flag to these.
  lab.test(`read-only mounts of devices and FIFOs, ${kind}`, async t => {
    const special = '/var/lib/srv/special'
    await lab.sh(NODE, `mkdir ${special}; cd ${special}; mkfifo fifo; : >device; : >file
      mount --bind fifo fifo; mount --bind /dev/null device; mount --bind file file`)
    t.teardown(() => lab.sh(NODE, `umount ${special}/*; rm -r ${special}`))
    const tryFile = (path: string) => `(: >${path}) 2>/dev/null || echo refused`
    t.equal(await said([...options, '--read-only'], tryFile(`${special}/file`)), 'refused', 'anywhere on the host')
    t.equal(await said([...options, '-v', `${special}:/var/lib/srv/here:ro`],
      `cd /var/lib/srv/here; stat -c %F device fifo; ${tryFile('new')}`), 'character special file\nfifo\nrefused', 'below a source')
    t.equal(await said([...options, '-v', `${special}/fifo:/var/lib/srv/fifo:ro`], 'stat -c %F /var/lib/srv/fifo'), 'fifo', 'as a source')
  })

  lab.test(`volumes outlive their tasks, ${kind}`, async t => {
    const volume = [...options, '-v', 'data:/var/lib/opt/full']
    const first = await said(volume, 'stat -c "%u %g %a" /var/lib/opt/full; ls /var/lib/opt/full; echo kept >/var/lib/opt/full/mine')
    t.equal(first, kind === 'plain' ? '33 34 750' : '33 34 750\nfile', 'new ones begin as what they lie upon')
    t.match(await said(volume, 'cat /var/lib/opt/full/*'), /kept$/)
    t.match(await tapmesh('volume', 'ls'), /^DRIVER +VOLUME NAME\nlocal +data$/)
    await tapmesh('run', '-d', '--name', 'user', '--network', 'mynet', ...volume, '--', 'sleep', '1000')
    t.match(await lab.run(NODE, 'tapmesh', 'volume', 'rm', 'data'), { code: 1, stderr: /in use by task "user"/ })
    const [{ Mountpoint }] = JSON.parse(await tapmesh('volume', 'inspect', 'data'))
    t.equal(await lab.out(NODE, 'cat', `${Mountpoint}/mine`), 'kept\n')
    await client().removeTask('user', true)
    t.equal(await tapmesh('volume', 'rm', 'data'), 'data')
    t.same(await client().volumes(), [])
  })

  lab.test(`anonymous volumes are removed with their task, ${kind}`, async t => {
    await said([...options, '-v', '/var/lib/srv/here'], ': >/var/lib/srv/here/a')
    t.same(await client().volumes(), [])
    await tapmesh('run', '-d', '--name', 'one', '--network', 'mynet', ...options, '--mount', 'dst=/var/lib/srv/here', '--', 'true')
    await client().waitTask('one')
    t.match(await tapmesh('volume', 'ls', '-q'), /^[0-9a-f]{64}$/)
    await tapmesh('rm', 'one')
    t.match(await tapmesh('volume', 'prune', '-f'), /^Deleted Volumes:\n[0-9a-f]{64}$/)
  })
}

lab.test('symbolic links cannot escape from a root file system', async t => {
  t.equal(await said(['--rootfs', BOX, '--tmpfs', '/var/lib/srv/link/new'], ': >/var/lib/srv/away/new/a; ls /var/lib/srv/away'), 'new')
  t.equal(await lab.out(NODE, 'ls', '/var/lib/srv/away'), 'file\n')
  await lab.sh(NODE, `rm -r ${BOX}/var/lib/srv/away`)
})

lab.test('no mount point is created on the host', async t => {
  t.equal(await said(['--tmpfs', '/var/lib/srv/none'], 'ls /var/lib/srv/away; ls -d /var/lib/srv/none'),
    'file\n/var/lib/srv/none')
  t.not((await lab.run(NODE, 'ls', '/var/lib/srv/none')).code, 0)
})

lab.test('the program may be in a mount', async t => {
  await lab.sh(NODE, 'mkdir -p /var/lib/srv/tools; printf "#!/bin/sh\\necho works in \\$PWD" >/var/lib/srv/tools/own; chmod 755 /var/lib/srv/tools/own')
  for (const [kind, options] of kinds) {
    const { stdout } = await run(...options, '-v', '/var/lib/srv/tools:/var/lib/srv/here', '-w', '/var/lib/srv/here', '--', '/var/lib/srv/here/own')
    t.equal(stdout, 'works in /var/lib/srv/here\n', kind)
  }
})

const tasksOf = (name: string) => lab.api<ServiceTaskView[]>(NODE, `services/${name}/tasks`)

const volumeMounts = async () => (await lab.out(NODE, 'cat', '/proc/self/mountinfo')).match(/volume-mounts\/\w+/g) ?? []
const untilUnmounted = () => until('no volume is mounted', async () => (await volumeMounts()).length === 0)

lab.test('a bind volume is populated once, keeps its flags, and its data outlives it', async t => {
  const device = '/var/lib/srv/with space'
  await lab.run(NODE, 'mkdir', device)
  await tapmesh('volume', 'create', '-o', 'type=none', '-o', 'o=bind', '-o', `device=${device}`, 'bound')
  const box = ['--rootfs', BOX, '-v', 'bound:/var/lib/opt/full']
  t.equal(await said(box, 'cd /var/lib/opt/full; ls -A; stat -c %u.%a .; echo changed >file'), 'file\n33.750')
  for (const [kind, options] of kinds) {
    const readOnly = `dst=/var/lib/opt/full,volume-opt=type=none,"volume-opt=o=bind,ro",volume-opt=device=${device}`
    t.match(await said([...options, '--mount', readOnly], 'cat /var/lib/opt/full/file; grep opt/full /proc/mounts'),
      /^changed\n.* ro,nodev/, kind)
  }
  await tapmesh('volume', 'rm', 'bound')
  await untilUnmounted()
  t.equal(await lab.out(NODE, 'cat', `${device}/file`), 'changed\n')
  t.match(await run('--mount', 'dst=/mnt,volume-opt=type=nosuchfs,volume-opt=device=x,volume-opt=o=password=hush', '--', 'true'),
    { code: 125, stderr: /cannot mount volume "\w+" \(type nosuchfs, device x\) on node1: unknown filesystem type/ })
})

lab.test('tasks share a tmpfs volume across a kill of the daemon, until the last one ends', async t => {
  const mount = ['--mount', 'src=memory,dst=/mnt,volume-opt=type=tmpfs,volume-opt=device=tmpfs,volume-opt=o=size=1m']
  await tapmesh('run', '-d', '--name', 'holder', '--network', 'mynet', ...mount, '--', 'sleep', '1000')
  await said(mount, 'echo kept >/mnt/file')
  await lab.daemon(NODE, 'kill')
  await lab.sh(NODE, 'cd /run/tapmesh/volume-mounts; mkdir left.0; mount -t tmpfs tmpfs left.0')
  await lab.daemon(NODE, 'start')
  t.equal(await said(['-v', 'memory:/mnt'], 'cat /mnt/file'), 'kept')
  await until('only the used volume is mounted', async () => (await volumeMounts()).join() === 'volume-mounts/memory')
  await tapmesh('kill', 'holder')
  await untilUnmounted()
  await tapmesh('rm', '-f', 'holder')
  await tapmesh('volume', 'rm', 'memory')
  await untilEqual(lab)
})

/** Waits until the service's only task runs, and its volume has recorded `times` starts. */
async function untilBegun(t: Test, name: string, times: number): Promise<void> {
  const text = await until(`${name} has begun ${times} times`, async () => {
    const [task] = await untilRunning(lab, NODE, name, 1)
    const { stdout } = await lab.run(task!.node!.name, 'tapmesh', 'exec', task!.container!, 'cat', '/var/lib/srv/here/log')
    const log = stdout.trim()
    return log !== '' && log.split('\n').length >= times && log
  })
  t.equal(text, Array.from({ length: times }, () => 'begun').join('\n'))
}

lab.test('data of a service outlive an update and a restart of the daemon', async t => {
  await tapmesh('service', 'create', '--name', 'db', '--network', 'mynet', '--mount',
    'source=data-{{.Task.Slot}},target=/var/lib/srv/here', '--restart-delay', '1s', '--update-monitor', '200ms', '--',
    'sh', '-c', 'echo begun >>/var/lib/srv/here/log; exec sleep 1000')
  const [{ node }] = await liveTasksOf(lab, NODE, 'db') as [ServiceTaskView]
  const home = node!.name
  await untilBegun(t, 'db', 1)
  await tapmesh('service', 'update', '--force', 'db')
  await untilBegun(t, 'db', 2)
  await lab.daemon(home, 'kill')
  await lab.daemon(home, 'start')
  await untilEqual(lab)
  await untilBegun(t, 'db', 2)
  t.equal(await lab.tapmesh(home, 'volume', 'ls', '-q'), 'data-1')
  await tapmesh('service', 'update', '--read-only', '--mount-add', 'type=tmpfs,target=/tmp', 'db')
  await untilBegun(t, 'db', 3)
  t.match(await tapmesh('service', 'inspect', '--pretty', 'db'), /Mounts:\n Target:\t\/var\/lib\/srv\/here\n  Source:\tdata-/)
})

lab.test('a slot waits for the node of its volume, and reports that', async t => {
  const [{ node }] = await liveTasksOf(lab, NODE, 'db') as [ServiceTaskView]
  const home = node!.name
  await client().updateNode(home, { availability: 'drain' })
  const pending = await until('it waits', async () =>
    (await tasksOf('db')).find(({ error, state }) => state === 'pending' && error !== ''))
  t.match(pending.error, new RegExp(`^volume "data-1" is on ${home}, whose availability is "drain"; .*--constraint-add`))
  await client().updateNode(home, { availability: 'active' })
  await untilBegun(t, 'db', 4)
  await tapmesh('service', 'update', '--constraint-add', `node.hostname!=${home}`, 'db')
  await untilBegun(t, 'db', 1)
  await client().removeService('db')
})

lab.test('a source that one node lacks: refused there with the reason, started elsewhere', async t => {
  await lab.sh('node2', 'mkdir /var/lib/srv/only')
  await tapmesh('service', 'create', '-d', '--name', 'picky', '--network', 'mynet', '--replicas', '2', '--restart-delay',
    '2s', '--mount', 'type=bind,source=/var/lib/srv/only,target=/var/lib/srv/here', '--', 'sleep', '1000')
  const tasks = await untilRunning(lab, NODE, 'picky', 2)
  t.same(tasks.map(task => task.node!.name), ['node2', 'node2'])
  await untilEqual(lab)
  const refused = (await tasksOf('picky')).filter(({ state }) => state === 'rejected')
  t.ok(refused.length > 0)
  for (const task of refused) {
    t.match(task.error, 'bind source path does not exist on node1: /var/lib/srv/only')
    const next = tasks.find(({ slot }) => slot === task.slot)!
    t.ok(Date.parse(next.createdAt) - Date.parse(task.stateAt) >= 1900, 'no faster than the delay')
  }
  await client().removeService('picky')
})

lab.test('a daemon that is killed while it populates a volume leaves no partial volume', async t => {
  await lab.sh(NODE, `mkdir -p ${BOX}/var/lib/opt/much; cd ${BOX}/var/lib/opt/much; for n in $(seq 4000); do echo $n >$n; done`)
  // The watcher stops the daemon as soon as it copies, or has copied.
  const watcher = lab.start(NODE, 'sh', '-c', `cd /var/lib/tapmesh/volumes; echo ready
    until test -e .work/*/_data/1 || test -d much; do sleep 0.005; done; kill -STOP ${(await lab.status(NODE)).pid}`)
  await until('the watcher runs', () => watcher.stdout.includes('ready'))
  const starting = lab.start(NODE, 'tapmesh', 'run', '-d', '--name', 'much', '--network', 'mynet', '--rootfs', BOX,
    '-v', 'much:/var/lib/opt/much', '--', 'sleep', '1000')
  t.equal(await within('the daemon copies', watcher.ended), 0)
  await lab.daemon(NODE, 'kill')
  await starting.exited()
  await lab.daemon(NODE, 'start')
  const names = (await tapmesh('volume', 'ls', '-q')).split('\n')
  if (names.includes('much')) t.equal(await lab.sh(NODE, 'ls /var/lib/tapmesh/volumes/much/_data | wc -l'), '4000\n')
  await until('what was left is swept', async () =>
    (await lab.sh(NODE, 'ls /var/lib/tapmesh/volumes/.work')) === '')
  await lab.run(NODE, 'tapmesh', 'rm', '-f', 'much')
  t.equal(await said(['--rootfs', BOX, '-v', 'much:/var/lib/opt/much'], 'ls /var/lib/opt/much | wc -l'), '4000')
  await client().removeVolume('much')
})

lab.test('a volume with a mount in it is not removed, and files that cannot be deleted are reported', async t => {
  const volumes = '/var/lib/tapmesh/volumes'
  for (const name of ['grafted', 'plain', 'source']) await client().createVolume({ name, labels: { [name]: '' } })
  // Of the same file system, so the device number does not change at the mount point.
  await lab.sh(NODE, `cd ${volumes}; echo kept >source/_data/file; mkdir 'grafted/_data/a b'
    mount --bind source/_data 'grafted/_data/a b'`)
  await t.rejects(client().removeVolume('grafted'), /has a file system mounted at \S+\/a b; unmount it first/)
  t.same(await client().pruneVolumes({ all: true, labels: ['grafted'] }), [])
  t.equal(await lab.sh(NODE, `cd ${volumes}; cat source/_data/file; umount 'grafted/_data/a b'`), 'kept\n')
  await tapmesh('volume', 'rm', 'grafted', 'source')

  await lab.sh(NODE, `cd ${volumes}; touch plain/_data/fixed; chattr +i plain/_data/fixed`)
  await client().removeVolume('plain')
  const isReported = async () => JSON.stringify(await client().doctor()).includes(`disk space in ${volumes}/.work/`)
  await until('doctor reports the files that are left', isReported)
  await lab.sh(NODE, `cd ${volumes}; chattr -i .work/*/_data/fixed; rm -r .work/*`)
  t.notOk(await isReported())
})

lab.test('nothing is left', async t => {
  await until('all tasks are gone', async () => (await client().tasks()).length === 0)
  t.same(await awaitKernelState(lab, NODE, before), before)
})
