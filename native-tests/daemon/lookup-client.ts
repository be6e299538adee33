// Repeats DNS lookups without ever retrying one, so a lost query stops its loop. Usage: lookup-client.ts LOOKUPS_AS_JSON
// It prints the label of each lookup that succeeds, and exits at the first that fails.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import dnsPacket from 'dns-packet'

export type Lookup = Readonly<{
  label: string
  server: string
  protocol: 'tcp' | 'udp'
  /** A "*" is replaced with a new number each time, so that no cache has the response. */
  name: string
  /** An address, or a response code such as "NXDOMAIN". */
  expected: string
  /** Of an echo server at that address, which gets a request after each lookup. */
  port?: number
}>

const PAUSE_MS = 25
let count = 0

async function overUdp(server: string, query: Buffer): Promise<Buffer> {
  const socket = createSocket('udp4')
  socket.connect(53, server, () => socket.send(query))
  const [reply] = await once(socket, 'message')
  socket.close()
  return reply
}

async function overTcp(host: string, port: number, request: Buffer): Promise<Buffer> {
  const stream = connect(port, host)
  stream.write(request)
  for await (const reply of stream) return reply
  throw new Error(`${host}:${port} closed the connection`)
}

async function resolve({ name, protocol, server }: Lookup): Promise<string> {
  const query = { id: 1, questions: [{ type: 'A' as const, name: name.replace('*', `${process.pid}-${count++}`) }] }
  const reply = protocol === 'udp'
    ? dnsPacket.decode(await overUdp(server, dnsPacket.encode(query)))
    : dnsPacket.streamDecode(await overTcp(server, 53, dnsPacket.streamEncode(query)))
  return reply.answers?.[0]?.data ?? reply.rcode
}

async function repeat(lookup: Lookup): Promise<never> {
  for (;;) {
    const result = await resolve(lookup)
    if (result !== lookup.expected) throw new Error(`${lookup.label}: ${result} instead of ${lookup.expected}`)
    if (lookup.port !== undefined) await overTcp(result, lookup.port, Buffer.from('request'))
    process.stdout.write(`${lookup.label}\n`)
    await pause(PAUSE_MS)
  }
}

await Promise.all((JSON.parse(process.argv[2]!) as Lookup[]).map(repeat))
