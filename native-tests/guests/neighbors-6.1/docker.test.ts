// neighbors/docker on Debian 12's kernel.
import { runInGuest } from '../in-guest.ts'

runInGuest('6.1', 'neighbors/docker')
