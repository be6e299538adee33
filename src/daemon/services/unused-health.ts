// Health options that would change the check of an image that has none. Docker accepts them, so they are a warning.
import { givenHealth } from '../../cluster/services/given-health.ts'
import { isChecked, type ServiceSpec } from '../../cluster/services/rows.ts'

/** @param lacksCheck whether the image of the service is known to have no health check */
export async function unusedHealth({ health, image, task }: ServiceSpec, lacksCheck: () => Promise<boolean>,
): Promise<string[]> {
  if (image === undefined || health === undefined || isChecked(health)) return []
  // A start period also is the time that tasks without a check have to listen.
  if (Object.keys(givenHealth(health)).every(key => key === 'startPeriodMs')) return []
  if (image.noHealthcheck !== true && !await lacksCheck()) return []
  return [`the health options have no effect: image ${task.command[0]} has no health check; add --health-cmd`]
}
