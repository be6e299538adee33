// Both ends of long-lived TCP connections and UDP flows. It imports only Node, so that it can be copied to any host.
//
//   server PORT   echoes TCP and UDP, and identifies itself
//   client JSON   keeps the flows of its targets open and sends numbered messages on them in turn. For each line on
//                 stdin it prints a Report, once every flow has had a new response or has failed.
import { createSocket } from 'node:dgram'
import { connect, createServer } from 'node:net'
import { hostname } from 'node:os'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'

export type Target = Readonly<{ name: string; address: string; port: number; tcp: number; udp: number }>
export type Report = Readonly<{
  /** Working flows. */
  tcp: number
  udp: number
  faults: string[]
  /** How many servers each target's flows lead to. */
  backends: Record<string, number>
}>

const SEND_EVERY_MS = 10
const POLL_MS = 20
const UDP_RESEND_MS = 200
/** Detects a hang. It exceeds TCP's longest retransmission timeout after a stall of a minute. */
const SILENCE_MAX_MS = 130_000

type Flow = {
  readonly target: Target
  readonly protocol: 'tcp' | 'udp'
  /** The numbers of the last message sent and of the newest one that came back. */
  sent: number
  echoed: number
  backend?: string
  fault?: string
  send(): void
  close(): void
}

function serve(port: number): void {
  const udp = createSocket('udp4')
  udp.on('message', (data, from) =>
    udp.send(`${hostname()} ${from.address}:${from.port} ${data}`, from.port, from.address))
  // UDP is first, so an open TCP port means that both are.
  udp.bind(port, () => createServer({ noDelay: true }, socket => {
    socket.on('error', () => {}).write(`${hostname()}\n`)
    socket.pipe(socket)
  }).listen({ port, host: '0.0.0.0', backlog: 1024 }))
}

function openTcp(target: Target, id: number): Flow {
  const socket = connect({ host: target.address, port: target.port, noDelay: true }).setEncoding('latin1')
  const flow: Flow = { target, protocol: 'tcp', sent: 0, echoed: 0,
    send: () => socket.write(`${id} ${++flow.sent}\n`), close: () => socket.end() }
  let rest = ''
  socket.on('data', data => {
    const lines = (rest + data).split('\n')
    rest = lines.pop()!
    for (const line of lines) {
      if (flow.backend === undefined) flow.backend = line
      else if (line !== `${id} ${++flow.echoed}`) flow.fault ??= `received "${line}" for "${id} ${flow.echoed}"`
    }
  })
  socket.on('error', error => { flow.fault ??= error.message }).on('end', () => { flow.fault ??= 'closed' })
  return flow
}

/** Datagrams may be lost, but the server and the source address that it sees must not change. */
function openUdp(target: Target, id: number): Flow {
  const socket = createSocket('udp4')
  let isConnected = false
  let firstPath: string | undefined
  const flow: Flow = { target, protocol: 'udp', sent: 0, echoed: 0, close: () => socket.close(), send() {
    flow.sent += 1
    if (isConnected) socket.send(`${id} ${flow.sent}`)
  } }
  socket.connect(target.port, target.address, () => { isConnected = true })
  socket.on('error', error => { flow.fault ??= error.message }).on('message', data => {
    const [backend, source, echoedId, number] = data.toString().split(' ')
    const path = `${backend} from ${source}`
    firstPath ??= path
    flow.backend ??= backend
    if (path !== firstPath) flow.fault ??= `moved from ${firstPath} to ${path}`
    if (Number(echoedId) !== id) flow.fault ??= `received a datagram of flow ${echoedId}`
    flow.echoed = Math.max(flow.echoed, Number(number))
  })
  return flow
}

/** Sends a message on each flow, and waits for its echo. After the first fault, the rest is not waited for. */
async function exchange(flows: readonly Flow[]): Promise<void> {
  for (const flow of flows) if (flow.fault === undefined) flow.send()
  let awaited = flows.map(flow => ({ flow, number: flow.sent }))
  const hasFault = () => flows.some(({ fault }) => fault !== undefined)
  for (let waitedMs = POLL_MS; awaited.length > 0 && !hasFault(); waitedMs += POLL_MS) {
    await pause(POLL_MS)
    awaited = awaited.filter(({ flow, number }) => flow.echoed < number)
    for (const { flow } of awaited) {
      if (waitedMs > SILENCE_MAX_MS) flow.fault ??= 'no response'
      else if (flow.protocol === 'udp' && waitedMs % UDP_RESEND_MS === 0) flow.send()
    }
  }
}

function reportOf(flows: readonly Flow[], fresh: readonly Flow[]): Report {
  const working = (protocol: string) => flows.filter(one => one.protocol === protocol && one.fault === undefined).length
  const faults = [...flows, ...fresh].filter(({ fault }) => fault !== undefined)
    .map(flow => `${fresh.includes(flow) ? 'new ' : ''}${flow.protocol} to ${flow.target.name}: ${flow.fault}`)
  const backends = [...Map.groupBy(flows, ({ target }) => target.name)]
    .map(([name, some]) => [name, new Set(some.map(({ backend }) => backend)).size])
  return { tcp: working('tcp'), udp: working('udp'), faults, backends: Object.fromEntries(backends) }
}

async function keepOpen(targets: readonly Target[]): Promise<void> {
  let lastId = 0
  const flows = targets.flatMap(target => [
    ...Array.from({ length: target.tcp }, () => openTcp(target, ++lastId)),
    ...Array.from({ length: target.udp }, () => openUdp(target, ++lastId))])
  let turn = 0
  setInterval(() => {
    const flow = flows[turn++ % flows.length]!
    if (flow.fault === undefined) flow.send()
  }, SEND_EVERY_MS)
  for await (const _ of createInterface({ input: process.stdin })) {
    const fresh = targets.map(target => openTcp(target, ++lastId))
    await exchange([...flows, ...fresh])
    console.log(JSON.stringify(reportOf(flows, fresh)))
    for (const flow of fresh) flow.close()
  }
  process.exit(0)
}

if (import.meta.main) {
  const [role, argument = ''] = process.argv.slice(2)
  if (role === 'server') serve(Number(argument))
  else await keepOpen(JSON.parse(argument) as Target[])
}
