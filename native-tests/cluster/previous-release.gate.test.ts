// A cluster of the previous release is upgraded node by node, and keeps its state and API fields.
import { PREVIOUS_RELEASE } from '../harness/release.ts'
import { testUpgradeFrom } from './rolling-upgrade.ts'

testUpgradeFrom(PREVIOUS_RELEASE)
