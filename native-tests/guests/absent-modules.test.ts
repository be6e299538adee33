// Boots a guest for each entry of absent-modules.ts, and runs absent-module-host.ts in it.
import { MODULES } from '../../src/base/requirements.ts'
import { REAL_MODULES } from './absent-modules.ts'
import { runWithoutModules } from './in-guest.ts'

for (const id of Object.keys(REAL_MODULES)) runWithoutModules(MODULES[id].modules, 'guests/absent-module-host.ts')
