// All routes of the Docker Engine API, by subject. The first match wins.
import { ARCHIVE_ROUTES } from './archive.ts'
import { ATTACH_ROUTES } from './attach.ts'
import { CONTAINER_LIFECYCLE_ROUTES } from './container-lifecycle.ts'
import { CONTAINER_ROUTES } from './containers.ts'
import { EVENT_ROUTES } from './events.ts'
import { EXEC_ROUTES } from './exec.ts'
import { IMAGE_ARCHIVE_ROUTES } from './image-archives.ts'
import { IMAGE_ROUTES } from './images.ts'
import { LOG_ROUTES } from './logs.ts'
import { NETWORK_ROUTES } from './networks.ts'
import { NODE_ROUTES } from './nodes.ts'
import { DISTRIBUTION_ROUTES } from './registry.ts'
import type { Route } from './route.ts'
import { CONFIG_ROUTES, SECRET_ROUTES } from './secrets.ts'
import { SERVICE_ROUTES } from './services.ts'
import { SIZE_ROUTES } from './sizes.ts'
import { STATS_ROUTES } from './stats.ts'
import { SWARM_ROUTES } from './swarm.ts'
import { SYSTEM_ROUTES } from './system.ts'
import { TASK_ROUTES } from './tasks.ts'
import { refusingBuildx, UNSUPPORTED_ROUTES } from './unsupported.ts'
import { VOLUME_ROUTES } from './volumes.ts'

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
  ...CONTAINER_ROUTES.map(refusingBuildx),
  ...CONTAINER_LIFECYCLE_ROUTES,
  ...ATTACH_ROUTES,
  ...ARCHIVE_ROUTES,
  ...EXEC_ROUTES,
  ...LOG_ROUTES,
  ...STATS_ROUTES,
  ...EVENT_ROUTES,
  ...IMAGE_ROUTES,
  ...IMAGE_ARCHIVE_ROUTES,
  ...VOLUME_ROUTES,
  ...SIZE_ROUTES,
  ...UNSUPPORTED_ROUTES,
]
