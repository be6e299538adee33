// The priority of the packet worker under systemd, on the kernel of Debian 13.
import { testPriority } from './priority.ts'

await testPriority('systemd-6.12', 'short-slice')
