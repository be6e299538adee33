// Forwarding makes no garbage: over three million frames the collector has nothing to do. garbage.long.test.ts has
// the other kinds of traffic.
import { testNoGarbage } from './garbage-run.test-kit.ts'

testNoGarbage('TAP to tunnel, 64 frames a breath', 'out', 64)
testNoGarbage('tunnel to TAP, 64 frames a breath', 'in', 64)
