// A name server of the outside, for tests: it knows one name and its subdomains, and logs queries. Run as:
// name-server.ts ADDRESS [NAME [MILLISECONDS]]. It prints "ready", and a line for each question:
// NAME TYPE udp|tcp. Answers come after so many milliseconds.
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import dnsPacket from 'dns-packet'

export const OUTSIDE_NAME = 'www.outside.example'
export const OUTSIDE_ADDRESS = '203.0.113.7'
const NXDOMAIN = 3
const [, , address = '', knownName = OUTSIDE_NAME, delayMs = '0'] = process.argv

async function replyTo(octets: Buffer, over: string): Promise<Buffer> {
  const { id = 0, questions = [] } = dnsPacket.decode(octets)
  const { name, type } = questions[0]!
  process.stdout.write(`${name} ${type} ${over}\n`)
  const isKnown = `.${name.toLowerCase()}`.endsWith(`.${knownName}`)
  if (delayMs !== '0') await pause(Number(delayMs))
  return dnsPacket.encode({
    type: 'response', id, questions, flags: isKnown ? 0 : NXDOMAIN,
    answers: isKnown && type === 'A' ? [{ name, type, ttl: 300, data: OUTSIDE_ADDRESS }] : [],
  })
}

if (import.meta.main) {
  const udp = createSocket('udp4')
  udp.on('message', async (octets, { address: from, port }) => {
    udp.send(await replyTo(octets, 'udp'), port, from)
  })
  const tcp = createServer(stream => stream.on('error', () => {}).on('data', async (octets: Buffer) => {
    const reply = await replyTo(octets.subarray(2), 'tcp')
    stream.write(Buffer.concat([Buffer.from([reply.length >> 8, reply.length & 255]), reply]))
  }))
  udp.bind(53, address, () => tcp.listen(53, address, () => process.stdout.write('ready\n')))
}
