// Random conversations for longer than a UDP flow (five minutes) or an unused address is remembered.
import { soakSized } from '../../src/base/sizes.test-kit.ts'
import { testRandomConversations } from './scenario.ts'

testRandomConversations(soakSized(360, 600))
