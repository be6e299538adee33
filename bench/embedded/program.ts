// The program that bench/library measures: `program.ts MODULE ADDRESS`. It uses only the API of 0.4.0. It prints its PID
// before it loads the library, and continues at each line of stdin.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'
import type * as Library from '../../src/overlay/overlay.ts'

const [module = '', address = ''] = process.argv.slice(2)
const [own, other] = address.endsWith('1') ? [1, 2] : [2, 1]

console.log(process.pid)
await once(process.stdin, 'data')
const { openOverlay } = await import(module) as typeof Library
const overlay = await openOverlay({ address, subnet: '10.9.0.0/16', key: Buffer.alloc(32, 1) })
await overlay.join([`192.168.56.1${other}`], { timeoutMs: 60_000 })
await overlay.attach('web', { address: `10.9.1.${own}` })
await overlay.setVip('10.9.0.100', { backends: ['web'] })
await promisify(execFile)('ip', ['netns', 'exec', 'web', 'ping', '-i', '0.2', '-c', '5', '-w', '60', `10.9.1.${other}`])
console.log('open')
await once(process.stdin, 'data')
await overlay.close()
process.exit()
