// The end of a run: its figures, its faults, and the whole record as conversations.log in TEST_LOGS.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Conversations } from './conversation.ts'
import { timeOf } from './journal.ts'

export function assertNoFault(t: Test, { all, site: { journal } }: Conversations): void {
  if (process.env['TEST_LOGS'] !== undefined) {
    const events = journal.events.map(({ atMs, text }) => `${timeOf(atMs)} ${text}`)
    const lines = [...events, ...all.map(one => `${one}: ${one.outcome}`)]
    writeFileSync(join(process.env['TEST_LOGS'], 'conversations.log'), lines.join('\n'))
  }
  const outcomes = Map.groupBy(all, ({ outcome }) => outcome)
  t.comment([...outcomes].map(([outcome, some]) => `${outcome}: ${some.length}`).join(', '))
  t.comment(`with a lost segment: ${all.filter(({ losses }) => losses > 0).length}`)
  for (const line of journal.report()) t.comment(line)
  t.same([...new Set(journal.faults.map(({ kind }) => kind))], [], 'no conversation has failed')
  const kinds = Map.groupBy(all, ({ protocol, route }) => `${protocol}, ${route.kind}`)
  const unproven = [...kinds].filter(([, some]) => some.every(({ exchanges }) => exchanges === 0))
  t.same(unproven.map(([kind]) => kind), [], 'each kind has had responses')
}
