// The priority of the packet worker under systemd, on the kernel of Debian 12.
import { testPriority } from './priority.ts'

await testPriority('systemd', 'normal')
