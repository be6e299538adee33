// One question to one name server outside, over UDP or TCP. The socket is for this question alone,
// so that its port is a random one, and connected, so that nobody but that server is heard and a
// refusal of its host is known at once.
import { createSocket } from 'node:dgram'
import { Socket } from 'node:net'
import { familyOf } from '../../../base/ip.ts'
import { readUpstream, type UpstreamReply } from '../../../cluster/dns/upstream.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { openUnbound } from '../../../kernel/socket/listening.ts'
import { withZoneName } from './zone.ts'

/** A datagram may be lost: the question is sent again, before another server is asked instead. */
export const RESEND_MS = 400

/** `netns`: the network namespace from which the server is asked; absent: the host's. */
export type NameServer = Readonly<{ address: string; port: number; netns?: string }>

export type UpstreamQuestion = Readonly<{
  octets: Buffer
  id: number
  /** The question section, as it must come back. */
  question: Buffer
  /** Something came that is not the answer. */
  onStrange: () => void
}>

/** A question under way. Whoever asks sets the time limit, and cancels. */
export type Asked = Readonly<{ reply: Promise<UpstreamReply>; cancel: () => void }>

export function askByUdp({ address, netns, port }: NameServer, asking: UpstreamQuestion): Asked {
  const fd = descriptorIn(netns, 'udp', address)
  if (fd instanceof Error) return { reply: Promise.reject(fd), cancel: () => {} }
  const { promise: reply, resolve, reject } = Promise.withResolvers<UpstreamReply>()
  const socket = createSocket(familyOf(address) === 6 ? 'udp6' : 'udp4')
  let resend: NodeJS.Timeout | undefined
  let isOpen = true
  const cancel = (): void => {
    if (!isOpen) return
    isOpen = false
    clearInterval(resend)
    socket.close()
    reject(new Error('query cancelled'))
  }
  const send = (): void => socket.send(asking.octets)
  socket.on('error', error => {
    reject(error)
    cancel()
  })
  socket.on('message', octets => {
    const read = readUpstream(octets, asking.id, asking.question)
    if (read === null) return asking.onStrange()
    resolve(read)
    cancel()
  })
  socket.on('connect', () => {
    if (!isOpen) return
    send()
    resend = setInterval(send, RESEND_MS)
  })
  if (fd !== undefined) socket.bind({ fd })
  socket.connect(port, withZoneName(address))
  return { reply, cancel }
}

export function askByTcp({ address, netns, port }: NameServer, asking: UpstreamQuestion): Asked {
  const fd = descriptorIn(netns, 'tcp', address)
  if (fd instanceof Error) return { reply: Promise.reject(fd), cancel: () => {} }
  const { promise: reply, resolve, reject } = Promise.withResolvers<UpstreamReply>()
  const socket = new Socket(fd === undefined ? {} : { fd }).connect({ host: address, port })
  const cancel = (): void => {
    socket.destroy()
    reject(new Error('query cancelled'))
  }
  let heard = Buffer.alloc(0)
  socket.on('error', reject)
  socket.on('close', () => reject(new Error('the connection was closed')))
  socket.on('connect', () => socket.write(framed(asking.octets)))
  socket.on('data', (octets: Buffer) => {
    heard = Buffer.concat([heard, octets]) // at most one message and what came with it
    while (heard.length >= 2 && heard.length >= 2 + heard.readUInt16BE(0)) {
      const end = 2 + heard.readUInt16BE(0)
      const read = readUpstream(heard.subarray(2, end), asking.id, asking.question)
      heard = heard.subarray(end)
      if (read === null) {
        asking.onStrange()
        continue
      }
      resolve(read)
      return cancel()
    }
  })
  return { reply, cancel }
}

function descriptorIn(netns: string | undefined, kind: 'udp' | 'tcp', server: string): number | undefined | Error {
  try {
    return netns === undefined ? undefined : withNetns(netns, () => openUnbound(kind, familyOf(server)))
  } catch (error) {
    return error as Error
  }
}

/** RFC 1035 section 4.2.2: over TCP a message follows its length. */
export function framed(octets: Buffer): Buffer {
  const length = Buffer.alloc(2)
  length.writeUInt16BE(octets.length, 0)
  return Buffer.concat([length, octets])
}
