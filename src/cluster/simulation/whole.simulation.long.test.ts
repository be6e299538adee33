// The large clusters of whole.simulation.test.ts.
import { testCut } from './whole-scenarios.test-kit.ts'

testCut(10, 5, 60_000)
testCut(25, 3, 60_000)
