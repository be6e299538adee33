// A cluster of release f05bce78 is upgraded node by node, and keeps its state and API fields.
import { LEVEL_7_RELEASE } from '../harness/release.ts'
import { testUpgradeFrom } from './rolling-upgrade.ts'

testUpgradeFrom(LEVEL_7_RELEASE)
