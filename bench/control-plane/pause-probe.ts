// Sends a datagram to an echo server every few milliseconds. For each line on stdin it waits for a response, and prints
// the longest time without one since the previous line, in milliseconds. Arguments: ADDRESS PORT.
import { createSocket } from 'node:dgram'
import { createInterface } from 'node:readline'

const SEND_EVERY_MS = 4

const [address, port] = process.argv.slice(2)
const socket = createSocket('udp4')
let lastMs = performance.now()
let longestMs = 0
socket.on('message', () => {
  const nowMs = performance.now()
  longestMs = Math.max(longestMs, nowMs - lastMs)
  lastMs = nowMs
})
setInterval(() => socket.send('probe', Number(port), address), SEND_EVERY_MS)
for await (const _ of createInterface({ input: process.stdin })) {
  await new Promise(resolve => socket.once('message', resolve))
  console.log(longestMs)
  longestMs = 0
}
process.exit(0)
