import test from 'ava'
import { conceal } from './conceal.ts'
import { swarmLab } from './docker.test-kit.ts'
import { dockerService } from './service-view.ts'
import { dockerTasks } from './task-view.ts'

test('read-only access does not see the health check output that task errors and update messages quote', async t => {
  const { client, control, processOf } = await swarmLab(t)
  const { service } = await client.createService({ name: 'web', command: ['sleep', '60'] })
  await processOf('web.1')
  const specs = control.services.specsOf('web')
  for (const error of ['unhealthy: hunter2', 'not healthy yet: hunter2']) {
    const update = { generation: service.generation, state: 'paused' as const, startedAt: service.updatedAt,
      finishedAt: null, message: `update paused due to failure of task web.1: ${error}` }
    const views = (access: 'full' | 'read-only') => [dockerService({ ...service, update }, specs, {}),
      dockerTasks(control.services.listTasks().map(task => ({ ...task, error })))]
      .map(view => JSON.stringify(access === 'full' ? view : conceal(view)))
    for (const view of views('full')) t.regex(view, /hunter2/)
    for (const view of views('read-only')) t.notRegex(view, /hunter2/)
  }
})
