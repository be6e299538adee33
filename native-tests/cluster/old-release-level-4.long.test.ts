// A cluster of release cd140290 is upgraded node by node, and keeps its state and API fields.
import { LEVEL_4_RELEASE } from '../harness/release.ts'
import { testUpgradeFrom } from './rolling-upgrade.ts'

testUpgradeFrom(LEVEL_4_RELEASE)
