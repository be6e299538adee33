// All routes of the Docker Engine API, by subject. The first match wins.
import { NETWORK_ROUTES } from './networks.ts'
import { NODE_ROUTES } from './nodes.ts'
import { DISTRIBUTION_ROUTES } from './registry.ts'
import type { Route } from './route.ts'
import { SERVICE_ROUTES } from './services.ts'
import { SWARM_ROUTES } from './swarm.ts'
import { CONFIG_ROUTES, SECRET_ROUTES } from './secrets.ts'
import { SYSTEM_ROUTES } from './system.ts'
import { TASK_ROUTES } from './tasks.ts'

export const ROUTES: readonly Route[] = [
  ...SYSTEM_ROUTES,
  ...NODE_ROUTES,
  ...NETWORK_ROUTES,
  ...SECRET_ROUTES,
  ...CONFIG_ROUTES,
  ...SWARM_ROUTES,
  ...SERVICE_ROUTES,
  ...TASK_ROUTES,
  ...DISTRIBUTION_ROUTES,
]
