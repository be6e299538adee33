// Replicated and global jobs: completion, concurrency, retries, and running again.
import { BOX } from '../images.ts'
import type { Side } from '../side.ts'

/** Jobs have no update policy, which `create` sets. */
const JOB = 'docker service create --quiet --no-resolve-image'
const replicasOf = (job: string) => `docker service ls -f name=${job} --format '{{.Mode}} {{.Replicas}}'`

async function replicated(side: Side): Promise<void> {
  await side.exits('waiting for a job', `${JOB} --name batch --mode replicated-job --replicas 3 --max-concurrent 1 \
    --constraint node.hostname==node1 --mount source=batch,target=/log ${BOX} \
    sh -c 'mkdir /log/lock && echo alone && usleep 200000 && rmdir /log/lock'`)
  side.check('tasks of a completed job', await side.states('batch', 'all'))
  await side.prints('one task at a time', 'docker service logs --raw batch')
  await side.prints('replicas of a completed job', replicasOf('batch'))
  await side.prints('desired state of completed tasks', 'docker service ps batch --format {{.DesiredState}}')
  side.check('mode', (await side.get('services/batch')).Spec.Mode)
  await side.sh('update -d --force batch')
  await side.becomes('a forced update runs it again', () => side.states('batch', 'all'), '6 complete')
  await side.remove('batch')
  await side.sh('docker volume rm batch')
}

async function global(side: Side): Promise<void> {
  await side.sh(`${JOB} --name sweep --mode global-job --env 'NODE={{.Node.Hostname}}' ${BOX} sh -c 'echo $NODE'`)
  await side.becomes('tasks of a global job', () => side.states('sweep', 'all'), '3 complete')
  await side.prints('once on each node', 'docker service logs --raw sweep | sort')
  await side.prints('replicas of a global job', replicasOf('sweep'))
  await side.remove('sweep')
}

async function failing(side: Side): Promise<void> {
  const options = '-d --mode replicated-job --restart-delay 100ms --constraint node.hostname==node2'
  await side.sh(`${JOB} --name retried ${options} --mount source=retried,target=/state ${BOX} \
      sh -c 'test -e /state/tried || { touch /state/tried; exit 1; }'
    ${JOB} --name hopeless ${options} --restart-max-attempts 1 ${BOX} false`)
  await side.becomes('a failed task is retried', () => side.states('retried', 'all'), '1 complete, 1 failed')
  await side.becomes('limit of attempts', () => side.states('hopeless', 'all'), '2 failed')
  await side.prints('replicas of a failed job', replicasOf('hopeless'))
  await side.remove('retried', 'hopeless')
  await side.sh('on node2 docker volume rm retried')
}

export async function scenario(side: Side): Promise<void> {
  await Promise.all([replicated(side), global(side), failing(side)])
}
