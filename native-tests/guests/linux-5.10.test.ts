// The package on the kernel of Debian 11.
import { testPlatform } from './matrix.ts'

await testPlatform({ target: '5.10', linux: '5.10', machine: 'x86_64', pageBytes: 4096 })
