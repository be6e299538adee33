// The package on the kernel of Debian 12.
import { testPlatform } from './matrix.ts'

await testPlatform({ target: '6.1', linux: '6.1', machine: 'x86_64', pageBytes: 4096 })
