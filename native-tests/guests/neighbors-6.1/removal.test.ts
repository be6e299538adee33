// neighbors/removal on Debian 12's kernel.
import { runInGuest } from '../in-guest.ts'

runInGuest('6.1', 'neighbors/removal.ci')
