// Updates and rollbacks: which changes replace tasks, in which order, and what follows a failure.
import { BOX, NEXT_BOX } from '../images.ts'
import type { Side } from '../side.ts'

const ON_NODE1 = '--constraint node.hostname==node1'

const statusOf = async (side: Side, service: string) => (await side.get(`services/${service}`)).UpdateStatus?.State
const specOf = async (side: Side, service: string) => (await side.get(`services/${service}`)).Spec

async function replacements(side: Side): Promise<void> {
  await side.sh(`create --name app ${ON_NODE1} ${BOX}`)
  const changes = {
    'no change': '',
    'service label': '--label-add a=1',
    'update policy': '--update-delay 1ms',
    'constraint that the node meets': '--constraint-add node.role==manager',
    'removed constraint': '--constraint-rm node.role==manager',
    'placement preference': '--placement-pref-add spread=node.labels.zone',
    'limit per node that is met': '--replicas-max-per-node 2',
    'environment variable': '--env-add A=1',
    'container label': '--container-label-add a=1',
    'restart policy': '--restart-delay 1s',
    'published port': '--publish-add 8082:80',
    'forced update': '--force',
    'image': `--image ${NEXT_BOX}`,
  }
  for (const [name, options] of Object.entries(changes)) await side.keeps(name, 'app', `update ${options} app`)
  await side.prints('ingress ports in ps', 'docker ps -f id=$(task app) --format [{{.Ports}}]')
  await side.becomes('status after an update', () => statusOf(side, 'app'), 'completed')
  side.check('previous image', (await side.get('services/app')).PreviousSpec.TaskTemplate.ContainerSpec.Image)
  for (const name of ['rollback', 'second rollback']) {
    await side.prints(name, 'docker service rollback -q app >/dev/null; docker exec $(task app) env | grep VERSION')
  }
  await side.becomes('status after a rollback', () => statusOf(side, 'app'), 'rollback_completed')
  await side.sh('update -d --env-add B=1 app; scale app 0 -d; docker service rollback -d app')
  const { Mode, TaskTemplate } = await specOf(side, 'app')
  side.check('rollback after an update and a scale',
    `${Mode.Replicated.Replicas} replicas with ${TaskTemplate.ContainerSpec.Env.toSorted()}`)
  await side.remove('app')

  await side.sh(`create --name web -p 8182:80 ${ON_NODE1} ${BOX}`)
  await side.keeps('second published port', 'web', 'update --publish-add 8183:80 web')
  await side.remove('web')
}

/** Each task appends to a file when it starts and when it gets the stop signal. */
async function order(side: Side): Promise<void> {
  const script = 'trap "echo stop $V >>/log/order; exit" TERM; echo start $V >>/log/order; sleep 1d & wait'
  const log = (lines: number) =>
    side.reach('the log', () => side.sh('docker exec $(task ordered) cat /log/order'),
      new RegExp(`^([^;]+(; |$)){${lines}}$`)).then(text => text.split('; '))
  await side.sh(`create --name ordered ${ON_NODE1} --replicas 2 --env V=1 --mount source=order,target=/log \
    --stop-signal TERM --health-cmd 'grep -q "start $V" /log/order' --health-interval 1s --update-delay 2s ${BOX} \
    sh -c '${script}'; update --env-add V=2 ordered`)
  side.check('stop-first, one at a time', (await log(6)).slice(2))
  await side.sh('scale ordered 1; update --env-add V=3 --update-order start-first ordered')
  side.check('start-first', (await log(9)).slice(7))
  await side.remove('ordered')
  await side.sh('docker volume rm order')
}

async function failures(side: Side): Promise<void> {
  const start = (name: string,
    action:
      string) => `create --name ${name} ${ON_NODE1} --replicas 2 --env OK=true --update-failure-action ${action} ${BOX} \
      sh -c '$OK && sleep 1d'`
  // Without the delay, Swarm may replace the second task before the first one fails.
  const fail = (name: string) => `update --env-add OK=false --update-monitor 1h --update-delay 1h ${name}`
  await side.sh(`${start('paused', 'pause')}; ${start('undone', 'rollback')}`)
  const old = (await side.running('paused')).map(task => task.ID)
  await side.exits('exit code of a failed update', fail('paused'))
  side.check('status of a failed update', await statusOf(side, 'paused'))
  side.check('old tasks after it', (await side.running('paused')).filter(task => old.includes(task.ID)).length)
  await side.sh('update -d --env-add OK=true --env-add FIXED=1 --update-monitor 1s --update-delay 0s paused')
  await side.becomes('a corrected update', () => statusOf(side, 'paused'), 'completed')

  await side.sh(`${fail('undone')} -d`)
  await side.becomes('automatic rollback', () => statusOf(side, 'undone'), 'rollback_completed')
  side.check('specification after it', (await specOf(side, 'undone')).TaskTemplate.ContainerSpec.Env)
  await side.becomes('tasks after it', () => side.states('undone'), '2 running')

  await side.keeps('update to a missing image', 'paused', async () => {
    await side.sh('update -d --image localhost/box:missing --update-monitor 1h paused')
    await side.reach('the update', () => statusOf(side, 'paused'), 'paused')
    // Swarm may still be stopping the old task. The update of another service gives it time.
    await side.sh('update --force --update-parallelism 0 undone')
  })
  await side.remove('paused', 'undone')
}

async function refusals(side: Side): Promise<void> {
  await side.sh(`create -d --name fresh --replicas 0 ${BOX}`)
  await side.exits('rollback without a previous version', 'docker service rollback -d fresh')
  await side.exits('update of an unknown service', 'update -d nothing')
  const { Spec, Version } = await side.get('services/fresh')
  const post = (spec: object) => `curl -s -o /dev/null -w '%{http_code}' --unix-socket \${DOCKER_HOST#unix://} \
    --json '${JSON.stringify(spec)}' 'localhost/services/fresh/update?version=${Version.Index}'`
  await side.prints('change of the mode', `${post({ ...Spec, Mode: { Global: {} } })} | grep -c ^[45]`)
  await side.prints('change of the name', `${post({ ...Spec, Name: 'other' })} | grep -c ^[45]`)
  await side.prints('stale version', `update -d --label-add a=1 fresh; ${post(Spec)}`)
  await side.remove('fresh')
}

export async function scenario(side: Side): Promise<void> {
  await Promise.all([replacements(side), order(side), failures(side), refusals(side)])
}
