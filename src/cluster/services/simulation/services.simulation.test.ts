// A few histories of clusters that run services. services.simulation.long.test.ts has more and larger ones.
import test from 'ava'
import { checkSeeds } from '../../simulation/seeds.test-kit.ts'
import { SERVICE_HISTORIES } from './service-history.test-kit.ts'

test('services: the first 8 known histories end well', t => checkSeeds(t, SERVICE_HISTORIES, 1, 8))
