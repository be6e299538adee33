// Random conversations during one round of changes.
import { testRandomConversations } from './scenario.ts'

testRandomConversations(0)
