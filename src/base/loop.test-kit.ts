// The loops of a component that a test runs without its daemon.
import { pino } from 'pino'
import type { Clock } from './clock.ts'
import type { Log } from './log.ts'
import { Loops } from './loop.ts'

/** Adds `loops` to the parts, on their clock and log. */
export function withLoops<Parts extends Readonly<{ clock: Clock; log?: Log }>>(parts: Parts): Parts & { loops: Loops } {
  return { ...parts, loops: new Loops({ clock: parts.clock, log: parts.log ?? pino({ level: 'silent' }) }) }
}
