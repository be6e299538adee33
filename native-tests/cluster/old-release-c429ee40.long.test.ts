// A cluster of release 0.4.0 is upgraded node by node, and keeps its state and API fields.
import { RELEASE_0_4_0 } from '../harness/release.ts'
import { testUpgradeFrom } from './rolling-upgrade.ts'

testUpgradeFrom(RELEASE_0_4_0)
