// The pages of the course, for its test in the lab and for vagrant/course.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Placeholders } from '../harness/examples.ts'
import type { Page } from '../harness/pages.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

const DIRECTORY = 'docs/course'
const chapters = readdirSync(join(import.meta.dirname, '..', '..', DIRECTORY)).filter(name =>
  /^\d[\w-]+\.md$/.test(name)
)

/** The prompts of a real Docker Swarm, which has a test of its own. */
export const SWARM_HOSTS = /^swarm(?:\d|-client)$/

const retried = new RegExp(String.raw`^(?:ping|tapmesh (?:fdb|vtep ls|doctor|trace|network rm|cluster tables`
  + String.raw`|exec \S+ -- getent))\b`)

const varying: Placeholders = [
  // The underlay's MAC addresses. Under Docker they start with 02:42 too.
  [/^(?!02:42:0a)[\da-f:]{17} > [\da-f:]{17}/g, 'MAC > MAC'],
  // These depend on the version of ping, and on whether a neighbour entry has expired.
  [/^ping: .*essage too long.*/g, 'TOO LONG'],
  [/\+1 errors, /g, ''],
  // A node numbers its marks in order, so they depend on the services that it has had before.
  [/\b0x1[\da-f]{2}\b|(?<=^FWM +)\d+/g, 'MARK'],
  // The digest of a table.
  [/\b[\da-f]{16}$/g, 'DIGEST'],
  [/(?<=^held by )node\d/g, 'HOLDER'],
  // In `trace -v`: ephemeral ports, and whose turn it is.
  [/(?<=\b(?:TCP|UDP) .*)(?<!seq )\b\d{5}\b/g, 'PORT'],
  [/(?<=chose #)\d/g, 'TURN'],
  // Either backend.
  [/\b10\.9\.0\.1[45]\b/g, 'BACKEND'],
]

export const COURSE: readonly Page[] = ['README.md', ...chapters.toSorted()].map(name => ({
  path: `${DIRECTORY}/${name}`,
  translations: [`${DIRECTORY}/${name.replace(/\.md$/, '.zh-CN.md')}`],
  skippedHosts: SWARM_HOSTS,
  retried,
  retryMs: 2 * DEADLINE_MS,
  varying,
}))
