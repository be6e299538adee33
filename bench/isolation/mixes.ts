// Random mixes of a link, TCP streams and a UDP flow, and how tapmesh compares with kernel VXLAN in each.
import { makeRandom, pick } from '../../src/base/prng.ts'
import { tableOf } from '../common/markdown.ts'
import { equalShares, fifo } from './links.ts'
import type { Row } from './rows.ts'
import { beside, type Control, HELD_BACK, LOST, RATE, type Readings, sendVideo } from './traffic.ts'

export type Mix = Row & Readonly<{
  control: Control
  udpMbits: number
  /** How much of the UDP flow exceeds the share that fair queues give it. */
  aboveSharePercent: number
}>
export type Outcome = Readonly<{ mix: Mix; tapmesh: Readings; kernel: Readings }>

const LINK_MBITS = [20, 50, 100, 200, 500, 1000]
const DELAYS_MS = [0, 5, 20, 40, 80]
const QUEUES = [
  { name: 'FIFO of 1,000', link: fifo },
  { name: 'FIFO of 5,000', link: (mbits: number) => fifo(mbits, 5000) },
  { name: 'fair queues', link: equalShares },
]
const CONTROLS = ['cubic', 'cubic', 'reno', 'bbr'] as const
const STREAMS = [1, 2, 4, 8, 16, 32, 64]
const UDP_PERCENTS = [2, 5, 10, 20, 30]
const UDP_MBITS_MAX = 40
const KEY_FRAME_BYTES_MAX = 500_000
/** A key frame has at most half of the bytes of its two seconds. */
const KEY_FRAME_BYTES_PER_MBIT = 125_000

/** A datagram of datagrams.py with all its headers, over its payload. */
const WIRE_FACTOR = 1292 / 1200
/** From this rate on, two subjects at once would compete for the CPUs. */
const ALONE_MBITS = 500
const SECONDS_MIN = 6
/** A shorter run would measure only one part of a congestion window's cycle. */
const ROUND_TRIPS_MIN = 300

const LOST_PERCENT_MAX: Readonly<Record<Control, number>> = { cubic: 0.5, reno: 0.5, bbr: 3 }
const RATIO_MIN = 0.85

export function drawMixes(count: number, seed: number): Mix[] {
  const random = makeRandom(seed)
  const draw = <T>(choices: readonly T[]): T => choices[pick(random, choices.length)]!
  return Array.from({ length: count }, (_, n) => {
    const [mbits, replyDelayMs, queue] = [draw(LINK_MBITS), draw(DELAYS_MS), draw(QUEUES)]
    const seconds = Math.max(SECONDS_MIN, ROUND_TRIPS_MIN * replyDelayMs / 1000)
    const streams = { control: draw(CONTROLS), count: draw(STREAMS), leadSeconds: 2, seconds }
    const udpMbits = Math.min(UDP_MBITS_MAX, mbits * draw(UDP_PERCENTS) / 100)
    const keyFrameBytes = draw([0, Math.min(KEY_FRAME_BYTES_MAX, udpMbits * KEY_FRAME_BYTES_PER_MBIT)])
    const udp = keyFrameBytes === 0 ? 'even' : `key frames of ${keyFrameBytes / 1000} kB`
    const shareMbits = queue.link === equalShares ? mbits / (streams.count + 1) : mbits
    return {
      key: `mix${n + 1}`,
      title: `${mbits} Mbit/s, ${replyDelayMs} ms, ${queue.name}; ${streams.count} × ${streams.control}; `
        + `UDP ${udpMbits} Mbit/s, ${udp}`,
      control: streams.control,
      udpMbits,
      aboveSharePercent: 100 * Math.max(0, 1 - shareMbits / (udpMbits * WIRE_FACTOR)),
      ...mbits >= ALONE_MBITS && { turns: 1 },
      link: queue.link(mbits),
      replyDelayMs,
      hasKernel: true,
      measure: ({ bulk, light }) =>
        beside(bulk, streams, seconds => sendVideo(light, { mbits: udpMbits, keyFrameBytes }, seconds)),
    }
  })
}

const isLossless = ({ kernel }: Outcome): boolean => kernel[LOST] === 0
const missingPercent = (readings: Readings): number => readings[LOST]! + readings[HELD_BACK]!

/** Where the kernel delivers fewer datagrams, its TCP gets their part of the link. That part does not count. */
function ratioOf({ kernel, mix, tapmesh }: Outcome): number {
  const freedMbits = mix.udpMbits * Math.max(0, missingPercent(kernel) - missingPercent(tapmesh)) / 100
  return tapmesh[RATE]! / (kernel[RATE]! - freedMbits)
}

/** The loss as a multiple of its bound. Above its share, the kernel makes a sender wait, which a TAP cannot. */
function excessOf({ mix, tapmesh }: Outcome): number {
  return tapmesh[LOST]! / (LOST_PERCENT_MAX[mix.control] + mix.aboveSharePercent)
}

/** A mix that could not be measured also misses the bounds. */
export function missesBounds(outcome: Outcome): boolean {
  return !(ratioOf(outcome) >= RATIO_MIN) || (isLossless(outcome) && excessOf(outcome) > 1)
}

export function mixLines(outcomes: readonly Outcome[]): string[] {
  const figure = (value: number | undefined): string => value?.toFixed(2) ?? 'failed'
  const measured = outcomes.filter(outcome => Number.isFinite(ratioOf(outcome)))
  const slowest = measured.toSorted((a, b) => ratioOf(a) - ratioOf(b))[0]
  const shortfallOf = ({ kernel, tapmesh }: Outcome): number => missingPercent(tapmesh) - missingPercent(kernel)
  const lossiest = measured.filter(isLossless).toSorted((a, b) => shortfallOf(b) - shortfallOf(a))[0]
  return [
    ...tableOf([
      ['', '', 'TCP ÷ kernel', 'UDP lost, %', 'above its share, %', 'kernel: lost, %', 'kernel: held back, %', ''],
      ...outcomes.map(outcome => {
        const { kernel, mix, tapmesh } = outcome
        const figures = [ratioOf(outcome), tapmesh[LOST], mix.aboveSharePercent, kernel[LOST], kernel[HELD_BACK]]
        return [mix.key, mix.title, ...figures.map(figure), missesBounds(outcome) ? 'MISSED' : '']
      }),
    ]),
    '',
    `${outcomes.filter(missesBounds).length} of ${outcomes.length} mixes missed the bounds.`,
    ...slowest === undefined ? []
      : [`Worst for TCP: ${figure(ratioOf(slowest))} of the kernel, in ${slowest.mix.key}.`],
    ...lossiest === undefined ? []
      : [`Worst for UDP: ${figure(shortfallOf(lossiest))}% fewer datagrams than the kernel, in ${lossiest.mix.key}.`],
  ]
}
