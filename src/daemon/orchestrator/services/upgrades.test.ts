// Which tasks a service keeps when the layout of its row changes between two versions.
import test from 'ava'
import { specRequiringPolicy } from '../../../cluster/legacy/template.ts'
import { TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { encodeService } from '../../../cluster/services/service-codec.ts'
import { isCurrent, templateOf } from '../../../cluster/services/templates.ts'
import { bench, input, WEB } from './services.test-kit.ts'
import type { ServiceInput } from './views.ts'

/** A service that was created at level 3, in a cluster that has reached level 4 since. */
async function upgraded(fields: Partial<ServiceInput>) {
  const lab = bench()
  const row = () => lab.records.facts.rows.get(WEB)!
  await lab.services.setMaxLevel(3)
  await lab.services.create(input(fields))
  await lab.services.setMaxLevel(null)
  return { ...lab, row, firstTask: { template: templateOf(row()) } }
}

test('returning to level 3 during an update does not take the old tasks for new ones', async t => {
  const { firstTask, row, services } = await upgraded({ resources: { limitPids: 5 } })
  await services.update('web', { resources: { limitPids: 6 } })
  const secondTask = { template: templateOf(row()) }
  await services.setMaxLevel(3)
  const areCurrent = () => [firstTask, secondTask].map(task => isCurrent(task, row()))
  t.deepEqual(areCurrent(), [false, true])
  await services.rollback('web')
  t.deepEqual(areCurrent(), [true, false])
})

test('back at level 3, a rollback undoes an update that follows a failed one', async t => {
  for (const env of [['A=1'], ['A=2']]) {
    const { records, services } = bench()
    const row = () => records.facts.rows.get(WEB)!
    await services.create(input({ env: ['A=1'], resources: { limitPids: 5 } }))
    await services.replace('web', input({ env, resources: { limitPids: 6 } }))
    await services.setMaxLevel(3)
    await services.replace('web', input({ env: ['A=1'], resources: { limitPids: env[0] === 'A=1' ? 7 : 6 } }))
    const task = { template: templateOf(row()) }
    await services.rollback('web')
    t.false(isCurrent(task, row()), env[0])
  }
})

test('back at level 3, a rollback replaces the tasks of a service that a policy selected', async t => {
  const { parts, row, services } = await upgraded({ resources: { limitPids: 5 } })
  const marked = encodeService({ ...row(), spec: specRequiringPolicy(row().spec, true) })
  parts.state.link.write([{ table: TABLE_SERVICE, key: WEB, value: marked }])
  await services.update('web', { resources: { limitPids: 6 } })
  await services.setMaxLevel(3)
  const task = { template: templateOf(row()) }
  await services.rollback('web')
  t.false(isCurrent(task, row()))
})

test('deploying the earlier specification after a failed update keeps the tasks that still run it', async t => {
  const { firstTask, row, services } = await upgraded({ env: ['A=1'] })
  await services.replace('web', input({ env: ['A=wrong'] }))
  const failedTask = { template: templateOf(row()) }
  await services.replace('web', input({ env: ['A=1'] }))
  t.deepEqual([firstTask, failedTask].map(task => isCurrent(task, row())), [true, false])
})

test('options of an image replace no task of a service that has none', async t => {
  for (const fields of [{ noHealthcheck: true }, { entrypoint: [] }]) {
    const { firstTask, row, services } = await upgraded(fields)
    t.is((await services.replace('web', input(fields))).service.generation, 1)
    t.true(isCurrent(firstTask, row()))
  }
})
