// The package on arm64, with the kernel of Debian 12.
import { testPlatform } from './matrix.ts'

await testPlatform({ target: 'arm64', linux: '6.1', machine: 'aarch64', pageBytes: 4096 })
