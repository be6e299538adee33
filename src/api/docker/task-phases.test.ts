import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { emptyLab } from '../cli/cli.test-kit.ts'
import { filters, serveDocker } from './docker.test-kit.ts'
import { exercisePhases } from './task-phases.test-kit.ts'

test.serial('every view of a task agrees after random commands and crashes', async t => {
  t.true((await exercisePhases(t, 1, 30)).has('running'))
})

test('a container that waits for its restart is restarting in every list', async t => {
  const lab = await emptyLab(t)
  const { client, control, processOf, run } = lab
  const docker = await serveDocker(t, lab)
  await control.tasks.images.pull('app:1')
  await client.createNetwork({ name: 'net' })
  await docker.post('/containers/create?name=c',
    { Image: 'app:1', HostConfig: { NetworkMode: 'net', RestartPolicy: { Name: 'always' } } })
  await docker.post('/containers/c/start')
  // Every restart fails from now on.
  control.tasks.unit.check = () => {
    throw new Error('no room')
  }
  ;(await processOf('c')).exit(1)
  await until(() => control.tasks.find('c').container!.restartCount > 0, 'a restart')
  t.regex((await run('ps', '--format', '{{.State}}: {{.Status}}')).stdout, /^restarting: Restarting \(/)
  t.not((await run('ps', '-q', '--filter', 'status=restarting')).stdout, '')
  t.is((await run('ps', '-q', '--filter', 'status=exited')).stdout, '')
  t.like(await docker.get(`/containers/json?${filters({ status: ['restarting'] })}`), [{ State: 'restarting' }])
  t.like(await docker.get('/info'), { ContainersRunning: 0, ContainersStopped: 1 })
  await docker.post('/containers/c/stop')
  t.true(control.events.history().some(({ action }) => action === 'stop'))
})
