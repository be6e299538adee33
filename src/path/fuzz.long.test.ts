// The full run of the switch's fuzzer.
import { FULL_RUN, testMutations } from './fuzz.test-kit.ts'

testMutations(FULL_RUN)
