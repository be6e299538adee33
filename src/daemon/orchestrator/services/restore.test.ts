// A rollback to a specification whose objects are gone.
import test from 'ava'
import { ServiceIndex } from '../../../cluster/services/service-index.ts'
import { serviceInput } from '../../../cluster/services/spec/requests.ts'
import { planService, restoreService } from './plan.ts'

test('a rollback that needs a removed secret names the service and the next step', t => {
  const facts = secret => ({ services: new ServiceIndex(), reserved: [], networks: [],
    contents: { secret, config: [] } })
  const input = serviceInput.parse({ command: ['app'], secrets: [{ name: 'token' }] })
  const spec = planService('web', input, facts([{ id: 'a', name: 'token' }]))
  t.throws(() => restoreService(spec, facts([])), { code: 'TM_NOT_FOUND',
    message: /^secret "token" not found, but the previous version of service "web" needs it; create it again/ })
})
