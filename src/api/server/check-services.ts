// POST /v1/services/check. Each service is parsed separately, so that every problem names its service.
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import type { Services } from '../../daemon/orchestrator/services/services.ts'
import type { AcceptedService, ServiceProblem, ServicesCheck } from '../../daemon/orchestrator/services/views.ts'
import { serviceCreate, type servicesCheck } from '../schema/service.ts'
import { check } from '../http/http.ts'

export async function checkServices(control: Services, body: z.output<typeof servicesCheck>,
): Promise<{ problems: ServiceProblem[]; accepted: AcceptedService[] }> {
  const accepted: AcceptedService[] = []
  const problems: ServiceProblem[] = []
  const services: ServicesCheck['services'] = []
  for (const service of body.services) {
    await nextTurn()
    try {
      services.push({ ...check(serviceCreate, service), name: service.name })
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      problems.push({ service: service.name, message: error.message })
    }
  }
  problems.push(...await control.check({ ...body, services }, one => accepted.push(one)))
  return { problems, accepted }
}
