// The host has a mount whose server does not respond, as with NFS, and tasks bind a directory below it. Any process that
// touches it blocks, so the daemon must not.
import { useLab } from '../harness/lab.ts'
import { serviceOf, untilRunning } from '../harness/services.ts'
import { until, within } from '../harness/wait.ts'

const NODE = 'node1'
/** Each host has its own /run. */
const POINT = '/run/remote'
const BIND = ['--mount', `type=bind,source=${POINT}/data,target=/srv`]
/** Nothing reads the requests of this FUSE mount. They fail when the process ends. */
const HANG = `exec 7<>/dev/fuse
  mount -i -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0 remote ${POINT}; exec sleep 9999`

const lab = useLab({ nodes: 1, peers: 'cluster', needs: { files: ['/dev/fuse'] } })
const create = (name: string, ...options: string[]) =>
  lab.tapmesh(NODE, 'service', 'create', '-d', '--name', name, '--restart-delay', '1s', ...options, '--', 'sleep',
    '9999')

lab.test('a bind source that does not respond delays only the tasks that mount it', async t => {
  await lab.out(NODE, 'mkdir', '-p', `${POINT}/data`)
  await create('early', ...BIND)
  await untilRunning(lab, NODE, 'early', 1)
  const server = lab.start(NODE, 'sh', '-ec', HANG)
  t.teardown(() => server.stop('SIGKILL'))
  await until('it is mounted', async () => (await lab.out(NODE, 'cat', '/proc/mounts')).includes(POINT))

  // The new daemon has not seen the start of the task.
  await lab.daemon(NODE, 'planned-restart')
  const { stdout } = await within('doctor ends', lab.run(NODE, 'tapmesh', 'doctor'))
  t.match(stdout, /task early\.1\.\w+ mounts \/run\/remote\/data, which has not responded/)

  await create('late', ...BIND)
  await within('another service is created', create('plain'))
  await untilRunning(lab, NODE, 'plain', 1)
  t.equal((await serviceOf(lab, NODE, 'late')).running, 0)

  await server.stop('SIGKILL')
  await lab.out(NODE, 'umount', '-icl', POINT)
  await untilRunning(lab, NODE, 'late', 1)
})
