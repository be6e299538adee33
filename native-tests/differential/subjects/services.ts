// A service from creation to removal: its specification, ports, logs, restart policy and history.
import { BOX } from '../images.ts'
import type { Side } from '../side.ts'

const ON_NODE1 = '--constraint node.hostname==node1'

async function specification(side: Side): Promise<void> {
  await side.sh(`create --name web --replicas 2 --label tier=a --container-label role=b --env A=1 -p 8080:80 \
    -p published=8081,target=80,protocol=udp --reserve-memory 8m --update-parallelism 2 --update-order start-first \
    --restart-delay 2s --stop-grace-period 3s ${BOX}`)
  const { Endpoint, Spec: { TaskTemplate, ...spec }, UpdateStatus } = await side.get('services/web?insertDefaults=true')
  for (const key of ['Labels', 'Mode', 'UpdateConfig', 'RollbackConfig', 'EndpointSpec']) side.check(key, spec[key])
  const { Isolation, ...container } = TaskTemplate.ContainerSpec
  side.check('ContainerSpec', container)
  side.check('Isolation', Isolation ?? null)
  for (const key of ['Resources', 'RestartPolicy', 'Placement']) side.check(key, TaskTemplate[key])
  side.check('published ports', Endpoint.Ports)
  side.check('one VIP, on ingress', Endpoint.VirtualIPs.length)
  side.check('no update status at first', UpdateStatus ?? null)
  await side.prints('service ls',
    'docker service ls -f name=web --format "{{.Name}} {{.Mode}} {{.Replicas}} {{.Image}} {{.Ports}}"')
  await side.prints('services by label', 'docker service ls -f label=tier=a --format {{.Name}}')
  await side.prints('service ps', 'docker service ps web --format "{{.Name}} {{.Image}} {{.DesiredState}} {{.Error}}"')
  side.check('default spread', await side.spread('web'))
  await side.exits('duplicate name', `create -d --name web ${BOX}`)
  await side.exits('port of another service', `create -d --name bad -p 8080:81 ${BOX}`)
  await side.exits('same port with another protocol', `create --name udp --replicas 0 -p 8080:80/udp -p 90 -d ${BOX}`)
  await side.becomes('a port from the dynamic range', async () =>
    (await side.get('services/udp')).Endpoint.Ports
      ?.some(({ PublishedPort }: any) => PublishedPort >= 30000 && PublishedPort <= 32767), 'true')
  await side.remove('web', 'udp')
  await side.exits('inspection of a removed service', 'docker service inspect web')
}

async function refusals(side: Side): Promise<void> {
  const cases = {
    'invalid name': '--name a/b',
    'unknown network': '--network nothing',
    'unknown secret': '--secret nothing',
    'ingress port with dnsrr': '--endpoint-mode dnsrr -p 8099:80',
    'invalid constraint': '--constraint nonsense',
    'invalid template': '--hostname "{{.Nothing}}"',
    'relative mount target': '--mount type=tmpfs,target=relative',
    'generic resource': '--generic-resource gpu=1',
  }
  for (const [name, options] of Object.entries(cases)) {
    await side.exits(name, `id=$(docker service create -dq --no-resolve-image --replicas 0 ${options} ${BOX})
      docker service rm $id`)
  }
  await side.exits('services on a worker', 'on node2 docker service ls')
  await side.exits('removal of an unknown service', 'docker service rm nothing')
}

async function logs(side: Side): Promise<void> {
  await side.sh(`create --name talk --replicas 2 --env 'SLOT={{.Task.Slot}}' ${BOX} \
    sh -c 'echo first $SLOT; echo second $SLOT; echo error >&2; sleep 1d'`)
  await side.becomes('logs of all tasks', () => side.sh('docker service logs --raw talk 2>/dev/null | sort'),
    'first 1; first 2; second 1; second 2')
  await side.prints('stderr of logs', 'docker service logs --raw talk 2>&1 >/dev/null')
  await side.prints('prefix of log lines',
    "docker service logs --no-trunc talk 2>&1 | grep first | sed 's/@node./@N/' | sort")
  await side.prints('tail of logs', 'docker service logs --raw --tail 1 talk 2>&1 | wc -l')
  await side.prints('logs of one task', `docker service logs --raw ${(await side.running('talk'))[0]!.ID} 2>/dev/null`)
  await side.remove('talk')
}

async function restarts(side: Side): Promise<void> {
  const start = (name: string, options: string, script: string) =>
    `create -d --name ${name} ${ON_NODE1} --restart-delay 100ms ${options} ${BOX} sh -c '${script}'`
  await side.sh([
    start('never', '--restart-condition none', 'exit 3'),
    start('done', '--restart-condition on-failure', 'true'),
    start('limited', '--restart-max-attempts 2', 'echo why; exit 1'),
    start('killed', '', 'sleep 1d'),
    start('sick', '--restart-condition none --health-cmd false --health-interval 200ms --health-retries 1', 'sleep 1d'),
  ].join('\n'))
  await side.becomes('failure without restarts', () => side.states('never', 'all'), '1 failed')
  await side.prints('error of a failed task',
    'docker service ps never --no-trunc --format "{{.DesiredState}} {{.Error}}"')
  side.check('exit code of a failed task', (await side.tasks('never'))[0]!.Status.ContainerStatus?.ExitCode)
  await side.becomes('success with on-failure', () => side.states('done', 'all'), '1 complete')
  await side.becomes('limit of attempts', () => side.states('limited', 'all'), '3 failed')
  await side.becomes('unhealthy task', () => side.states('sick', 'all'), '1 failed')
  await side.reach('the task runs', () => side.states('killed'), '1 running')
  await side.sh('docker kill $(task killed)')
  await side.becomes('killed task', () => side.states('killed', 'all'), '1 failed, 1 running')
  side.check('slot of the replacement', (await side.tasks('killed')).map(task => task.Slot))
  await side.prints('replicas of ended services',
    'docker service ls -f name=never -f name=done -f name=limited --format "{{.Name}} {{.Replicas}}"')

  // An operator stops a crash loop to read its output. The update of another service gives a cleanup time to happen.
  await side.sh('scale limited 0 -d; update --force killed')
  side.check('history after scaling to 0', (await side.tasks('limited')).some(task => task.Status.State === 'failed'))
  await side.prints('logs after scaling to 0', 'docker service logs --raw limited | uniq')
  await side.remove('never', 'done', 'limited', 'killed', 'sick')
}

async function rejections(side: Side): Promise<void> {
  const once = `create -d ${ON_NODE1} --restart-condition none`
  await side.sh(`${once} --name no-source --mount type=bind,source=/nothing,target=/x ${BOX}
    ${once} --name no-program ${BOX} nothing
    ${once} --name no-user --user nothing ${BOX}`)
  const ended = /^1 (failed|rejected)$/
  await side.becomes('missing source of a bind mount', () => side.states('no-source', 'all'), ended)
  await side.becomes('missing program', () => side.states('no-program', 'all'), ended)
  await side.becomes('missing user', () => side.states('no-user', 'all'), ended)
  await side.remove('no-source', 'no-program', 'no-user')
}

export async function scenario(side: Side): Promise<void> {
  await specification(side)
  await Promise.all([refusals(side), logs(side), restarts(side), rejections(side)])
}
