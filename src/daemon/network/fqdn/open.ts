// The daemon's record of the lookups of its tasks.
import { join } from 'node:path'
import { messageOf } from '../../../base/errors.ts'
import { LogOnce } from '../../../base/log-once.ts'
import type { Needs } from '../parts.ts'
import { Lookups } from './lookups.ts'

/** It continues the journal of the previous daemon and its standby. */
export function openLookups({ config, log }: Needs<'config' | 'log'>): Lookups {
  const once = new LogOnce()
  const settings = { path: join(config.paths.run, 'lookups.jsonl'), graceMs: config.timers.fqdnGraceSeconds * 1000 }
  return new Lookups(settings, err => {
    if (once.isNew('failure', messageOf(err)))
      log.warn({ err }, 'failed to allow or save the addresses that a task resolved')
  })
}
