// For crowd.ts: connects to a closed port of each address. Only the kernel of the namespace that has the address responds
// with a reset. Prints this namespace's own address, and the number of addresses that have responded.
import { once } from 'node:events'
import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'

const TIMEOUT_MS = 30_000

async function responds(host: string): Promise<boolean> {
  const socket = connect({ host, port: 9, signal: AbortSignal.timeout(TIMEOUT_MS) })
  const [error] = await once(socket, 'error') as [NodeJS.ErrnoException]
  return error.code === 'ECONNREFUSED'
}

const responses = await Promise.all(process.argv.slice(2).map(responds))
const address = networkInterfaces()['eth0']?.find(({ family }) => family === 'IPv4')?.address
console.log(JSON.stringify({ address, reached: responses.filter(Boolean).length }))
