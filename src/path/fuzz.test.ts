// A short run of the switch's fuzzer.
import { testMutations } from './fuzz.test-kit.ts'

testMutations(10_000)
