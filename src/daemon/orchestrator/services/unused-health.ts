// Health options that would change the check of an image that has none. Docker accepts them, so they are a warning.
import { givenHealth } from '../../../cluster/services/spec/given-health.ts'
import { isChecked, type ServiceSpec } from '../../../cluster/services/rows.ts'

/** @param lacksCheck whether the image of the service is known to have no health check */
export async function unusedHealth({ task }: ServiceSpec, lacksCheck: () => Promise<boolean>): Promise<string[]> {
  const { health, imageName, noHealthcheck } = task
  if (imageName === undefined || health === undefined || isChecked(health)) return []
  // A start period also is the time that tasks without a check have to listen.
  if (Object.keys(givenHealth(health)).every(key => key === 'startPeriodMs')) return []
  if (noHealthcheck !== true && !await lacksCheck()) return []
  return [`the health options have no effect: image ${imageName} has no health check; add --health-cmd`]
}
