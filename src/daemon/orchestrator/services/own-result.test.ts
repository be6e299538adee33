// With a majority, a manager may learn that its change was chosen only after later changes have arrived.
import test from 'ava'
import { TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { bench, input, WEB } from './services.test-kit.ts'

test('a command returns the version that it wrote, even if that is gone already', async t => {
  for (const isUpdate of [false, true]) {
    const { parts: { state: { link } }, put, services } = bench()
    if (isUpdate) await services.create(input())
    link.change = async plan => {
      const { result, writes } = plan()
      link.write(writes)
      if (writes.length > 0) put(TABLE_SERVICE, WEB, null)
      return result()
    }
    const labels = { owner: 'ops' }
    const { service } =
      await (isUpdate ? services.update('web', { labelsAdd: labels }) : services.create(input({ labels })))
    t.like(service, { name: 'web', version: isUpdate ? 2 : 1, spec: { labels } })
    t.deepEqual(services.list(), [])
  }
})
