// A cluster of release 0.2.0 is upgraded node by node, and keeps its state and API fields.
import { FOURTH_RELEASE } from '../harness/release.ts'
import { testUpgradeFrom } from './rolling-upgrade.ts'

testUpgradeFrom(FOURTH_RELEASE)
