// The long run of the comparison in cache.test.ts.
import { testTwins } from './twins.test-kit.ts'

testTwins(50_000)
