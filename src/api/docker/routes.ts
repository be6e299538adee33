// All routes of the Docker Engine API, by subject. The first match wins.
import type { Route } from './route.ts'
import { SERVICE_ROUTES } from './services.ts'
import { SWARM_ROUTES } from './swarm.ts'
import { SYSTEM_ROUTES } from './system.ts'
import { TASK_ROUTES } from './tasks.ts'

export const ROUTES: readonly Route[] = [
  ...SYSTEM_ROUTES,
  ...SWARM_ROUTES,
  ...SERVICE_ROUTES,
  ...TASK_ROUTES,
]
