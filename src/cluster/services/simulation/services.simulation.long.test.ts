// Histories of clusters that run services, with fixed seeds. SIMULATION_SEED sets the first seed of the last test,
// and `scripts/simulate --services` runs any number of random seeds. Seeds that are multiples of 1000 have 20, 40
// or 100 nodes.
import test from 'ava'
import { soakSized } from '../../../base/sizes.test-kit.ts'
import { checkSeeds } from '../../simulation/seeds.test-kit.ts'
import { SERVICE_HISTORIES } from './service-history.test-kit.ts'

/** Any 21 consecutive seeds have every combination of cluster size and packet loss. */
const KNOWN = soakSized(21, 42)
/** One of 100 nodes. */
const KNOWN_LARGE = 5000
const FRESH = soakSized(3, 21)
/** It follows a multiple of 1000, so the range has no large cluster. */
const FRESH_FIRST = Number(process.env['SIMULATION_SEED'] ?? 1_965_025_001)

test.serial(`services: ${KNOWN} known histories end well`, t => checkSeeds(t, SERVICE_HISTORIES, 1, KNOWN))

test.serial('services: a known history of 100 nodes ends well', t => checkSeeds(t, SERVICE_HISTORIES, KNOWN_LARGE, 1))

test.serial(`services: fresh histories end well, from seed ${FRESH_FIRST}`,
  t => checkSeeds(t, SERVICE_HISTORIES, FRESH_FIRST, FRESH))
