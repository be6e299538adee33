// All routes of the Docker Engine API, by subject. The first match wins.
import type { Route } from './route.ts'
import { SYSTEM_ROUTES } from './system.ts'

export const ROUTES: readonly Route[] = [
  ...SYSTEM_ROUTES,
]
