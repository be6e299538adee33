// Signals by name or number, as Docker accepts them.
import { constants } from 'node:os'

/** As the C library counts them: signal(7). */
const RTMIN = 34
const RTMAX = 64

/** "SIGQUIT", "quit" and "3" are 3, and "SIGRTMIN+3" is 37; null: there is no such signal. */
export function parseSignal(text: string): number | null {
  const known = constants.signals as Readonly<Record<string, number>>
  const name = text.toUpperCase().replace(/^SIG/, '')
  const [, base, offset = '0'] = /^RT(MIN|MAX)([+-]\d+)?$/.exec(name) ?? []
  const number = base !== undefined ? (base === 'MIN' ? RTMIN : RTMAX) + Number(offset)
    : /^\d+$/.test(name) ? Number(name) : known[`SIG${name}`] ?? 0
  return number >= (base === undefined ? 1 : RTMIN) && number <= RTMAX ? number : null
}
