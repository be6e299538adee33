// A backend of scheduler.ts. It responds with its name: at once, or for /download after a second of data.
import { createServer } from 'node:http'
import { setTimeout as pause } from 'node:timers/promises'

const CHUNKS = 10
const CHUNK = Buffer.alloc(16_384, ' ')

let isWithdrawn = false
process.stdin.on('data', () => isWithdrawn = true).on('end', () => process.exit())
createServer(async (request, response) => {
  for (let chunk = 0; request.url === '/download' && chunk < CHUNKS; chunk++) {
    response.write(CHUNK)
    await pause(100)
  }
  response.end(JSON.stringify({ name: process.argv[2], isWithdrawn }))
}).listen(80, () => console.log('listening'))
