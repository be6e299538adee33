// Name servers on the loopback of this machine, for tests: they answer what a function says.
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import dnsPacket, { type Packet } from 'dns-packet'
import { OWN_HOST, unusedPort } from '../../../base/own-address.test-kit.ts'
import { framed, type NameServer } from './upstream.ts'

export type Asked = Readonly<{ name: string; type: string; id: number; isTcp: boolean
  octets: Buffer; port: number }>
/** null: it says nothing. */
export type Says = (asked: Asked) => Packet | Buffer | null | Promise<Packet | Buffer | null>

export class FakeUpstream {
  readonly asked: Asked[] = []
  readonly #udp: Socket
  readonly #tcp: Server
  #isClosed = false

  private constructor(udp: Socket, tcp: Server) {
    this.#udp = udp
    this.#tcp = tcp
  }

  static async open(says: Says): Promise<FakeUpstream> {
    const tcp = createServer()
    const udp = createSocket('udp4')
    const upstream = new FakeUpstream(udp, tcp)
    tcp.on('connection', stream => stream.on('error', () => {}).on('data', async (octets: Buffer) => {
      const reply = await upstream.#reply(octets.subarray(2), true, 0, says)
      if (reply !== null) stream.write(framed(reply))
    }))
    const ownPort = unusedPort()
    tcp.listen(ownPort, OWN_HOST)
    await once(tcp, 'listening')
    udp.on('message', async (octets, { address, port }) => {
      const reply = await upstream.#reply(octets, false, port, says)
      // A slow reply to a repeated query can outlast the test.
      if (reply !== null && !upstream.#isClosed) udp.send(reply, port, address)
    })
    udp.bind(ownPort, OWN_HOST)
    await once(udp, 'listening')
    return upstream
  }

  get server(): NameServer {
    return { address: OWN_HOST, port: this.#udp.address().port }
  }

  close(): void {
    this.#isClosed = true
    this.#udp.close()
    this.#tcp.close()
  }

  async #reply(octets: Buffer, isTcp: boolean, port: number, says: Says): Promise<Buffer | null> {
    const { id = 0, questions = [] } = dnsPacket.decode(octets)
    const { name, type } = questions[0]!
    const asked = { name, type, id, isTcp, octets, port }
    // What is sent again is no other question.
    if (!this.asked.some(one => one.id === id && one.isTcp === isTcp)) this.asked.push(asked)
    const said = await says(asked)
    return said === null || Buffer.isBuffer(said) ? said
      : dnsPacket.encode({ type: 'response', id, questions, ...said })
  }
}

export const NXDOMAIN = 3
export const SERVFAIL = 2
export const REFUSED = 5

export const answersWith = (data: string, ttl = 60): Says => ({ name }) =>
  ({ answers: [{ name, type: 'A', ttl, data }] })
