// A few histories of clusters that replicate tables. simulation.long.test.ts has more.
import test from 'ava'
import { checkSeeds } from '../simulation/seeds.test-kit.ts'
import { TABLE_HISTORIES } from './scenario.test-kit.ts'

test('the first 40 known histories end well', t => checkSeeds(t, TABLE_HISTORIES, 1, 40))
