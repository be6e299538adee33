// Jobs in the Docker Engine API, with the fields that the progress display of Docker's client depends on.
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { filters, swarmLab } from './docker.test-kit.ts'

const jobSpec = (Mode: object, more = {}) =>
  ({ Name: 'batch', Mode, TaskTemplate: { ContainerSpec: { Image: 'app:1' } }, ...more })

test('a replicated job counts its slots and iterations from 0, and an unchanged update runs it again', async t => {
  const { docker, processOf } = await swarmLab(t)
  const Mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 2 } }
  await docker.post('/services/create', jobSpec(Mode))
  for (const Index of [0, 1]) {
    for (const slot of [1, 2]) (await processOf(`batch.${slot}`)).exit(0)
    const listed = async () => (await docker.get('/services?status=1'))[0]
    await until(async () => (await listed()).ServiceStatus.CompletedTasks === 2, 'two completions')
    t.like(await listed(), { JobStatus: { JobIteration: { Index } }, ServiceStatus: { RunningTasks: 0, DesiredTasks: 0 } })
    t.like(await docker.get(`/tasks?${filters({ '_up-to-date': ['true'] })}`), [0, 1].map(Slot =>
      ({ Slot, JobIteration: { Index }, DesiredState: 'complete', Status: { State: 'complete' } })))
    const { Spec, Version } = await docker.get('/services/batch?insertDefaults=1')
    t.deepEqual([Spec.Mode, Spec.UpdateConfig, Spec.RollbackConfig], [Mode, undefined, undefined])
    await docker.post(`/services/batch/update?version=${Version.Index}`, Spec)
  }
})

test('jobs have the defaults of Docker, and no update config', async t => {
  const { docker } = await swarmLab(t)
  for (const [given, shown] of [[{}, [1, 1]], [{ MaxConcurrent: 2 }, [2, 2]], [{ TotalCompletions: 3 }, [1, 3]],
    [{ MaxConcurrent: 0, TotalCompletions: 0 }, [0, 0]]] as const) {
    const { ID } = await docker.post('/services/create', jobSpec({ ReplicatedJob: given }, { Name: '' }))
    t.deepEqual(Object.values((await docker.get(`/services/${ID}`)).Spec.Mode.ReplicatedJob), shown)
  }
  const refused = await docker.call('POST', '/services/create', jobSpec({ GlobalJob: {} }, { UpdateConfig: {} }))
  t.deepEqual([refused.status, /may not have an update config/.test(refused.body.message)], [400, true])
  const { Warnings } = await docker.post('/services/create', jobSpec({ GlobalJob: {} }, { RollbackConfig: { Delay: 1 } }))
  t.regex(Warnings.join(), /RollbackConfig is ignored/)
  t.deepEqual((await docker.get('/services/batch')).Spec.Mode, { GlobalJob: {} })
})
