// Random mixes of a link, TCP streams and a UDP flow, and how tapmesh compares with kernel VXLAN in each.
import { makeRandom, pick } from '../../src/base/prng.ts'
import { tableOf } from '../common/markdown.ts'
import { equalShares, fifo } from './links.ts'
import type { Row } from './rows.ts'
import { beside, type Control, HELD_BACK, LOST, RATE, type Readings, sendVideo } from './traffic.ts'

export type Mix = Row & Readonly<{ control: Control }>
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

const LOST_PERCENT_MAX: Readonly<Record<Control, number>> = { cubic: 0.5, reno: 0.5, bbr: 3 }
const RATIO_MIN = 0.85

export function drawMixes(count: number, seed: number): Mix[] {
  const random = makeRandom(seed)
  const draw = <T>(choices: readonly T[]): T => choices[pick(random, choices.length)]!
  return Array.from({ length: count }, (_, n) => {
    const [mbits, replyDelayMs, queue] = [draw(LINK_MBITS), draw(DELAYS_MS), draw(QUEUES)]
    const streams = { control: draw(CONTROLS), count: draw(STREAMS), leadSeconds: 2, seconds: 6 }
    const udpMbits = Math.min(UDP_MBITS_MAX, mbits * draw(UDP_PERCENTS) / 100)
    const keyFrameBytes = draw([0, Math.min(KEY_FRAME_BYTES_MAX, udpMbits * KEY_FRAME_BYTES_PER_MBIT)])
    const udp = keyFrameBytes === 0 ? 'even' : `key frames of ${keyFrameBytes / 1000} kB`
    return {
      key: `mix${n + 1}`,
      title: `${mbits} Mbit/s, ${replyDelayMs} ms, ${queue.name}; ${streams.count} × ${streams.control}; `
        + `UDP ${udpMbits} Mbit/s, ${udp}`,
      control: streams.control,
      link: queue.link(mbits),
      replyDelayMs,
      hasKernel: true,
      measure: ({ bulk, light }) =>
        beside(bulk, streams, seconds => sendVideo(light, { mbits: udpMbits, keyFrameBytes }, seconds)),
    }
  })
}

const ratioOf = ({ kernel, tapmesh }: Outcome): number => tapmesh[RATE]! / kernel[RATE]!
const isLossless = ({ kernel }: Outcome): boolean => kernel[LOST] === 0

/** The loss as a multiple of its bound. What the kernel held back in the sender's socket was not delivered either. */
function excessOf({ kernel, mix, tapmesh }: Outcome): number {
  return tapmesh[LOST]! / (LOST_PERCENT_MAX[mix.control] + kernel[HELD_BACK]!)
}

/** A mix that could not be measured also misses the bounds. */
export function missesBounds(outcome: Outcome): boolean {
  return !(ratioOf(outcome) >= RATIO_MIN) || (isLossless(outcome) && excessOf(outcome) > 1)
}

export function mixLines(outcomes: readonly Outcome[]): string[] {
  const figure = (value: number | undefined): string => value?.toFixed(2) ?? 'failed'
  const measured = outcomes.filter(outcome => Number.isFinite(ratioOf(outcome)))
  const slowest = measured.toSorted((a, b) => ratioOf(a) - ratioOf(b))[0]
  const lossiest = measured.filter(isLossless).toSorted((a, b) => excessOf(b) - excessOf(a))[0]
  return [
    ...tableOf([
      ['', '', 'TCP ÷ kernel', 'UDP lost, %', 'kernel: lost, %', 'kernel: held back, %', ''],
      ...outcomes.map(outcome => {
        const { kernel, mix, tapmesh } = outcome
        return [mix.key, mix.title, ...[ratioOf(outcome), tapmesh[LOST], kernel[LOST], kernel[HELD_BACK]].map(figure),
          missesBounds(outcome) ? 'MISSED' : '']
      }),
    ]),
    '',
    `${outcomes.filter(missesBounds).length} of ${outcomes.length} mixes missed the bounds.`,
    ...slowest === undefined ? []
      : [`Worst for TCP: ${figure(ratioOf(slowest))} of the kernel, in ${slowest.mix.key}.`],
    ...lossiest === undefined ? []
      : [`Worst for UDP, where the kernel lost nothing: ${figure(lossiest.tapmesh[LOST])}%, in ${lossiest.mix.key}.`],
  ]
}
