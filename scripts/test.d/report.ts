// Judges skipped tests, and formats the results of a run.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from './program.ts'
import type { Outcome, Result } from './tap.ts'

const SKIPS_ALLOWED = 'native-tests/SKIPS-ALLOWED'

/** A line is "NAME -- REASON"; "#" starts a comment. "PREFIX*" allows only the skips with that very reason. */
function isAllowed(skip: Result): boolean {
  const lines = readFileSync(join(ROOT, SKIPS_ALLOWED), 'utf8').split('\n').map(line => line.trim())
  return lines.filter(line => line !== '' && !line.startsWith('#')).some(line => {
    const [name = '', reason = ''] = line.split(' -- ')
    if (reason.trim() === '') throw new Error(`${SKIPS_ALLOWED}: no reason after " -- ": ${line}`)
    return name.endsWith('*') ? skip.name.startsWith(name.slice(0, -1)) && skip.text === reason
      : skip.name === name.trim()
  })
}

/** In CI and in the release set, a skipped test fails unless it is listed. */
export function judgeSkip(result: Result): Result {
  if (result.outcome !== 'skipped' || isAllowed(result)) return result
  return { name: result.name, outcome: 'failed', text: `skipped, and not listed in ${SKIPS_ALLOWED}: ${result.text}` }
}

export function resultLine({ name, outcome, text }: Result): string {
  return `  ${outcome.padEnd(8)} ${name}${outcome === 'skipped' ? `: ${text}` : ''}`
}

export function totals(results: readonly Result[]): string {
  const count = (outcome: Outcome): number => results.filter(result => result.outcome === outcome).length
  return `${count('passed')} passed, ${count('failed')} failed, ${count('skipped')} skipped`
}

export function durationText(seconds: number): string {
  const whole = Math.round(seconds)
  return whole < 60 ? `${whole} s` : `${Math.floor(whole / 60)} min ${whole % 60} s`
}

/** Comments, such as daemon logs, come before all assertions, so that the end of the output shows what failed. */
export function failuresText(failed: readonly Result[]): string {
  const sections = (heading: string, wantsComments: boolean): string[] => failed.flatMap(({ name, text }) => {
    const lines = text.split('\n').filter(line => line.startsWith('# ') === wantsComments)
    return wantsComments && lines.length === 0 ? [] : ['', `${heading} ${name}`, ...lines.map(line => `  ${line}`)]
  })
  return [...sections('LOG OF', true), ...sections('FAILED', false)].join('\n')
}
