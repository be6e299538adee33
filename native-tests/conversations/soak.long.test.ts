// Random conversations for ten minutes, which is longer than a UDP flow or an unused address is remembered.
import { testRandomConversations } from './scenario.ts'

testRandomConversations(600)
