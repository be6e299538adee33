// Inserts numbers into PostgreSQL for as long as it runs, and connects again after any failure. It prints each number
// whose commit the server has confirmed, and "connected" for each connection. Arguments: addresses to try in turn.
// The input "pause" disconnects it until any other input.
import { connect, type Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'

const PORT = 5432
const PROTOCOL_3 = 196_608
const GAP_MS = 50
const RETRY_MS = 200
const SILENCE_MS = 15_000

/** A message of the frontend protocol. The first one has no type. */
function message(type: string, body: Buffer): Buffer {
  const length = Buffer.alloc(4)
  length.writeUInt32BE(body.length + 4)
  return Buffer.concat([Buffer.from(type), length, body])
}

let next = 1
let socket: Socket | undefined
let isPaused = false
process.stdin.on('data', input => {
  isPaused = input.toString() === 'pause\n'
  if (isPaused) socket?.end()
})

async function insertAt(host: string): Promise<void> {
  socket = connect({ host, port: PORT, timeout: SILENCE_MS }).on('timeout', () => socket?.destroy())
  const version = Buffer.alloc(4)
  version.writeUInt32BE(PROTOCOL_3)
  socket.write(message('', Buffer.concat([version, Buffer.from('user\0postgres\0\0')])))
  let received = Buffer.alloc(0)
  let pending: number | null = null
  for await (const chunk of socket) {
    received = Buffer.concat([received, chunk])
    while (received.length >= 5 && received.length > received.readUInt32BE(1)) {
      const type = String.fromCharCode(received[0]!)
      received = received.subarray(1 + received.readUInt32BE(1))
      if (type === 'E') return // ErrorResponse
      if (type !== 'Z') continue // ReadyForQuery
      console.log(String(pending ?? 'connected'))
      await pause(GAP_MS)
      pending = next++
      socket.write(message('Q', Buffer.from(`INSERT INTO numbers VALUES (${pending})\0`)))
    }
  }
}

for (;;) {
  for (const host of process.argv.slice(2)) {
    if (!isPaused) await insertAt(host).catch(() => {})
    await pause(RETRY_MS)
  }
}
