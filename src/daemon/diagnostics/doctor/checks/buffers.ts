// Tunnel datagrams and task frames that the kernel drops because they are not read in time.
import type { Config } from '../../../common/config.ts'
import { WORKERS_MAX } from '../../../../path/steering.ts'
import { type Check, described, findingsOf, type Problem, settingText, TOO_YOUNG } from '../check.ts'
import type { Growth } from '../history.ts'

const NAME = 'buffers'
/** The loss ratio that does harm. TCP needs a little loss to find its rate. */
const LOST_PART = 0.001
/** The share of a CPU that counts as saturated; the kernel uses the remainder between two polls. */
const FULL_LOAD = 0.9

export const buffers: Check = {
  ...described(NAME),
  run: async parts => {
    const growth = parts.history.growth()
    return growth === null ? TOO_YOUNG : findingsOf(NAME, parts, lossesOf(growth, parts.config.plane))
  },
}

export function lossesOf(growth: Growth, { workers }: Pick<Config['plane'], 'workers'>,
): Problem[] {
  const { counter, drops, load, seconds } = growth
  const busy = `${Math.min(100, Math.round(load * 100))}% CPU`
  const mend = load >= FULL_LOAD && workers < WORKERS_MAX ? settingText(`plane: {workers: ${workers + 1}}`)
    : 'reduce the load on this host, or the size of the bursts that its tasks send'
  return ([['underlay_receive_full', 'frames.underlay_in', 'datagrams from other nodes'],
    ['tap_queue_full', 'frames.tap_in', 'frames from local tasks']] as const).flatMap(([drop, count, what]) => {
    const lost = drops(drop)
    return lost <= counter(count) * LOST_PART ? [] : [{
      text: `the kernel dropped ${lost} ${what} in ${seconds} s because the packet worker (${busy}) fell behind`,
      mend }]
  })
}
