// POST /v1/service-batches. The managers agree on all of its services at once, which saves a sync for each.
import type { z } from 'zod'
import { LimitError } from '../../base/errors.ts'
import type { Services } from '../../daemon/orchestrator/services/services.ts'
import type { ServiceChanged } from '../../daemon/orchestrator/services/views.ts'
import { BATCH_BYTES_MAX } from '../limits.ts'
import { type serviceBatch, serviceCreate } from '../schema/service.ts'
import { check } from '../http/http.ts'

export function createServices(control: Services,
  { services }: z.output<typeof serviceBatch>): Promise<ServiceChanged[]> {
  const bytes = Buffer.byteLength(JSON.stringify(services))
  if (bytes > BATCH_BYTES_MAX) {
    throw new LimitError(
      `the services take ${bytes} bytes (maximum ${BATCH_BYTES_MAX}); create them in several requests`,
    )
  }
  return control.createAll(services.map(service => {
    const { pinned, ...input } = check(serviceCreate, service)
    return { input, known: pinned }
  }))
}
