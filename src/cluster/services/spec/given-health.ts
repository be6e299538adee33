// The parts of a service's health check that the user gave. The others come from the image's check. A row always holds
// a complete check, because older releases accept no other; `given` distinguishes the values from the defaults.
import { HEALTH_DEFAULTS, type HealthCheck, isChecked, type ServiceHealth } from '../rows.ts'

const SETTINGS = ['intervalMs', 'timeoutMs', 'retries', 'startPeriodMs'] as const

/** A row without `given` has a complete check, or only a start period. */
export function givenHealth(health: ServiceHealth): Partial<HealthCheck> {
  const { command, tcpPort, given = isChecked(health) ? SETTINGS : ['startPeriodMs'] } = health
  return {
    ...isChecked(health) ? { command, tcpPort } : {},
    ...Object.fromEntries(SETTINGS.filter(key => given.includes(key)).map(key => [key, health[key]])),
  }
}

/** The check as a row holds it. Without an image there is nothing to inherit. */
export function storedHealth(parts: Partial<HealthCheck>, hasImage: boolean): ServiceHealth {
  const health = { ...HEALTH_DEFAULTS, ...parts }
  return hasImage ? { ...health, given: SETTINGS.filter(key => parts[key] !== undefined) } : health
}
