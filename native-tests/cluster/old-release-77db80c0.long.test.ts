// A cluster of release 77db80c0 is upgraded node by node, and keeps its state and API fields.
import { THIRD_RELEASE } from '../harness/release.ts'
import { testUpgradeFrom } from './rolling-upgrade.ts'

testUpgradeFrom(THIRD_RELEASE)
