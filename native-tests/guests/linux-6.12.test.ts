// The package on the kernel of Debian 13.
import { testPlatform } from './matrix.ts'

await testPlatform({ target: '6.12', linux: '6.12', machine: 'x86_64', pageBytes: 4096 })
