// The package on arm64, with Debian 13's kernel for pages of 16 KiB.
import { testPlatform } from './matrix.ts'

await testPlatform({ target: 'arm64-16k', linux: '6.12', machine: 'aarch64', pageBytes: 16_384 })
