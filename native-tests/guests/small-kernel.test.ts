// Runs daemon/small-kernel.test.ts on a Linux 6.1 that cannot load the modules which LinuxKit's kernel omits.
import { runWithoutModules } from './in-guest.ts'

runWithoutModules(['nft_fib', 'nft_fib_ipv4', 'nft_fib_ipv6', 'nft_fib_inet', 'nft_socket', 'nft_tproxy'],
  'daemon/small-kernel.test.ts')
