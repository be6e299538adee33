// A name server whose addresses change every second and never repeat. Run as: rotating-server.ts ADDRESS
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'
import dnsPacket, { type Answer } from 'dns-packet'
import { framed } from '../../src/daemon/network/dns/upstream.ts'

const NXDOMAIN = 3
const numbers = new Map<string, number>()

function rotating(name: string, type: string, ttl: number, index = 0): Answer {
  const key = `${name} ${index} ${Math.floor(performance.now() / 1000)}`
  if (!numbers.has(key)) numbers.set(key, numbers.size + 1)
  const n = numbers.get(key)!
  return type === 'A' ? { name, type, ttl, data: `198.18.${n >> 8}.${n & 255}` }
    : { name, type: 'AAAA', ttl, data: `2001:db8:7::${n.toString(16)}` }
}

/** The first label chooses the kind of response. */
function answersFor(name: string, type: string): Answer[] {
  const [label = ''] = name.split('.')
  if (/^\d+-/.test(label)) return type === 'A' ? [{ name, type, ttl: 3600, data: label.replaceAll('-', '.') }] : []
  if (label.startsWith('many')) return Array.from({ length: 200 }, (_, n) => rotating(name, type, 3600, n))
  if (label !== 'alias') return [rotating(name, type, label === 'zero' ? 0 : 1)]
  return [
    { name, type: 'CNAME', ttl: 1, data: 'one.cdn.test' },
    { name: 'one.cdn.test', type: 'CNAME', ttl: 1, data: 'two.cdn.test' },
    rotating('two.cdn.test', type, 1),
  ]
}

function respond(query: Buffer): Buffer {
  const { id, questions } = dnsPacket.decode(query)
  const { name, type } = questions![0]!
  const isKnown = /\.test$|^test$/i.test(name)
  const answers = isKnown && ['A', 'AAAA'].includes(type) ? answersFor(name.toLowerCase(), type) : []
  const flags = dnsPacket.RECURSION_AVAILABLE | (isKnown ? 0 : NXDOMAIN)
  return dnsPacket.encode({ type: 'response', id, flags, questions, answers })
}

const [, , address] = process.argv
const udp = createSocket('udp4', (query, from) => udp.send(respond(query), from.port, from.address))
const tcp = createServer(stream =>
  stream.on('error', () => {}).on('data', (query: Buffer) => stream.write(framed(respond(query.subarray(2)))))
)
udp.bind(53, address, () => tcp.listen(53, address, () => console.log('ready')))
