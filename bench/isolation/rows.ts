// The workloads of bench/queueing.
import { sendDatagrams } from '../tunnel/load.ts'
import { fair, fifo } from './links.ts'
import type { Tasks } from './subjects.ts'
import { beside, delayedPercent, pingMs, type Readings, sendVideo, type Streams, suspicions,
  type Video } from './traffic.ts'

export type Row = Readonly<{
  key: string
  title: string
  /** Without it, all subjects run once and at the same time, which suits a long row that needs little CPU. */
  turns?: number
  /** The qdisc of host 1. Otherwise the link has no limit. */
  link?: readonly string[]
  /** On a cable that carries single frames. */
  roundTripMs?: number
  /** On a veth pair, for the frames from host 2. */
  replyDelayMs?: number
  isEncrypted?: boolean
  /** Kernel VXLAN is a reference of this row. */
  hasKernel?: boolean
  measure(tasks: Tasks): Promise<Readings>
}>

function pingBeside(streams: Streams): Row['measure'] {
  return ({ bulk, light }) => beside(bulk, streams, async seconds => ({ 'ping, ms': await pingMs(light, seconds) }))
}

const VIDEO: Video = { mbits: 25, keyFrameBytes: 500_000 }
const CAMERA: Video = { mbits: 4, keyFrameBytes: 520_000 }

function videoBeside(streams: Streams): Row['measure'] {
  return ({ bulk, light }) => beside(bulk, streams, seconds => sendVideo(light, VIDEO, seconds))
}

function delayedFlows({ bulk, light }: Tasks): Promise<Readings> {
  return beside(bulk, { count: 4, leadSeconds: 1.5, seconds: 3 },
    async () => ({ 'flows delayed, %': await delayedPercent(light) }))
}

function ownPing({ bulk, light }: Tasks): Promise<Readings> {
  return beside(bulk, { count: 8, leadSeconds: 1, seconds: 2 }, async seconds => {
    const [own, other] = await Promise.all([pingMs(bulk, seconds), pingMs(light, seconds)])
    return { 'ping, ms': other, "sender's ping, ms": own, "sender's ping ÷ ping": own / other }
  })
}

async function flood({ bulk }: Tasks): Promise<Readings> {
  return { 'delivered, 1,000/s': (await sendDatagrams(...bulk, 64, 0, 0.7)).receivedPerSecond / 1000 }
}

async function gossip({ bulk }: Tasks): Promise<Readings> {
  const earlier = await suspicions(bulk)
  const readings = await beside(bulk, { count: 16, leadSeconds: 1, seconds: 45 })
  return { suspicions: await suspicions(bulk) - earlier, ...readings }
}

function alsoEncrypted(row: Row): Row[] {
  return [row, { ...row, key: `${row.key}-encrypted`, title: `${row.title}, encrypted`, isEncrypted: true }]
}

export const ROWS: readonly Row[] = [
  { key: 'eight', title: '8 streams, no limit', turns: 8, measure: ownPing },
  { key: 'flood', title: '64-byte UDP flood, no limit', turns: 8, measure: flood },
  ...alsoEncrypted({ key: 'fifo1000', title: '1 stream, 1 Gbit/s FIFO', turns: 3, link: fifo(1000), hasKernel: true,
    measure: pingBeside({ count: 1, leadSeconds: 1, seconds: 2 }) }),
  ...alsoEncrypted({ key: 'fifo100', title: '1 stream, 100 Mbit/s FIFO', turns: 3, link: fifo(100), hasKernel: true,
    measure: pingBeside({ count: 1, leadSeconds: 2.5, seconds: 4 }) }),
  { key: 'fair', title: '4 streams, 100 Mbit/s with fair queues', turns: 3, link: fair(100), measure: delayedFlows },
  ...alsoEncrypted({ key: 'gossip', title: '16 streams for 45 s, 100 Mbit/s FIFO', link: fifo(100), measure: gossip }),
  { key: 'delay', title: '1 stream, 300 Mbit/s FIFO, 20 ms', turns: 2, link: fifo(300), roundTripMs: 20,
    measure: pingBeside({ count: 1, leadSeconds: 2, seconds: 10 }) },
  { key: 'camera', title: '4 Mbit/s video alone, 10 Mbit/s FIFO', link: fifo(10), hasKernel: true,
    measure: ({ light }) => sendVideo(light, CAMERA, 6) },
  { key: 'video', title: '25 Mbit/s video alone, 40 Mbit/s FIFO', link: fifo(40), hasKernel: true,
    measure: ({ light }) => sendVideo(light, VIDEO, 6) },
  { key: 'video16', title: '25 Mbit/s video beside 16 streams, 200 Mbit/s FIFO', link: fifo(200), hasKernel: true,
    measure: videoBeside({ count: 16, leadSeconds: 2, seconds: 8 }) },
  { key: 'many', title: '64 streams, 200 Mbit/s FIFO, 2 ms', link: fifo(200), replyDelayMs: 2, hasKernel: true,
    measure: pingBeside({ count: 64, leadSeconds: 2, seconds: 8 }) },
  { key: 'cubic20', title: '1 stream, 1 Gbit/s FIFO, 20 ms', turns: 2, link: fifo(1000), replyDelayMs: 20,
    hasKernel: true, measure: pingBeside({ count: 1, leadSeconds: 2, seconds: 7 }) },
  { key: 'cubic80', title: '1 stream, 200 Mbit/s FIFO, 80 ms', link: fifo(200), replyDelayMs: 80, hasKernel: true,
    measure: pingBeside({ count: 1, leadSeconds: 3, seconds: 15 }) },
  { key: 'bbr80', title: '1 BBR stream, 200 Mbit/s FIFO, 80 ms', link: fifo(200), replyDelayMs: 80, hasKernel: true,
    measure: pingBeside({ control: 'bbr', count: 1, leadSeconds: 3, seconds: 12 }) },
]
