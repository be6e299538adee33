// A few Swarms that have aged at random. aged.long.test.ts has more.
import test from 'ava'
import { checkAgedSwarm } from './aged.test-kit.ts'

for (const seed of [1, 2, 3]) test(`an aged Swarm migrates and goes back: seed ${seed}`, checkAgedSwarm, seed)
