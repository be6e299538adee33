// The generated pages of docs/reference/. Running this file writes them.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cliPage } from './cli.ts'
import { countersPage, dropReasonsPage } from './counters.ts'
import { dockerApiPage } from './docker-api.ts'
import { doctorPage } from './doctor.ts'
import { limitsPage } from './limits.ts'
import { metricsPage } from './metrics.ts'
import { optionsPage } from './options.ts'
import { requirementsPage } from './requirements.ts'
import { routesPage } from './routes.ts'
import { settingsPage } from './settings.ts'
import { swarmDifferencesPage } from './swarm-differences.ts'

export const DIRECTORY = join(import.meta.dirname, '../../docs/reference')

export const PAGES: Readonly<Record<string, () => string | Promise<string>>> = {
  'cli.md': cliPage,
  'options.md': optionsPage,
  'settings.md': settingsPage,
  'counters.md': countersPage,
  'drop-reasons.md': dropReasonsPage,
  'doctor.md': doctorPage,
  'limits.md': limitsPage,
  'requirements.md': requirementsPage,
  'routes.md': routesPage,
  'docker-api.md': dockerApiPage,
  'metrics.md': metricsPage,
  'swarm-differences.md': swarmDifferencesPage,
}

if (import.meta.main) {
  mkdirSync(DIRECTORY, { recursive: true })
  for (const [name, generate] of Object.entries(PAGES)) {
    writeFileSync(join(DIRECTORY, name), await generate())
    console.log(`docs/reference/${name}`)
  }
}
