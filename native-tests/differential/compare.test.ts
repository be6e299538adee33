// Runs the scenarios of subjects/ against a real Docker Swarm and against tapmesh. Their results must be equal, except
// for exactly the differences that differences.ts lists.
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { readOrEmpty } from '../../src/base/read-file.ts'
import { lacking } from '../harness/needs.ts'
import { SWARM_NEEDS } from '../harness/swarm.ts'
import { DIFFERENCES } from './differences.ts'
import { problemsOf, type Results } from './results.ts'
import type { Side } from './side.ts'
import { onSwarm, onTapmesh } from './sides.ts'

type Outcome = Readonly<{ results: Results; errors: readonly string[] }>

const CHECKS_MIN = 200
const NEEDS = { ...SWARM_NEEDS, tools: [...SWARM_NEEDS.tools!, 'podman', 'crun', 'dig', 'python3'],
  files: ['/bin/busybox'] }
const DIRECTORY = join(import.meta.dirname, 'subjects')
/** The subject "nodes" changes the cluster, so it is the last. */
const ALL = readdirSync(DIRECTORY).map(file => file.replace(/\.ts$/, ''))
  .sort((a, b) => Number(a === 'nodes') - Number(b === 'nodes'))
const SUBJECTS = ALL.filter(subject => process.env['SUBJECTS']?.split(',').includes(subject) ?? true)
const SCENARIOS = new Map(await Promise.all(SUBJECTS.map(async subject => {
  const path = join(DIRECTORY, `${subject}.ts`)
  const run: (side: Side) => Promise<void> = (await import(path)).scenario
  return [subject, { run, hash: createHash('sha256').update(readFileSync(path)).digest('hex') }] as const
})))
const SAVED = process.env['SWARM_RESULTS']
const LISTED = Object.values(DIFFERENCES).flat().flatMap(({ checks = {} }) => Object.entries(checks))

/** After an error, it removes what could disturb the next subject. */
async function outcomeOf(subject: string, side: Side): Promise<Outcome> {
  await SCENARIOS.get(subject)!.run(side).catch(async (error: Error) => {
    side.errors.push(error.message)
    await side.run(`docker service ls -q | xargs -r docker service rm
      for node in ${side.lab.nodes.join(' ')}; do docker node update --availability active $node; done`)
  })
  const results = Object.fromEntries([...side.results].map(([name, result]) => [`${subject}: ${name}`, result]))
  return { results, errors: [...side.errors] }
}

/** With SWARM_RESULTS, a subject runs only if its file has changed since its results were saved. */
async function swarmOutcomes(): Promise<Record<string, Outcome>> {
  const saved: Record<string, Outcome & { hash: string }> = JSON.parse(SAVED && readOrEmpty(SAVED) || '{}')
  const missing = SUBJECTS
    .filter(subject => saved[subject]?.hash !== SCENARIOS.get(subject)!.hash || saved[subject].errors.length > 0)
  if (missing.length === 0) return saved
  await onSwarm(async newSide => {
    for (const subject of missing) {
      saved[subject] = { ...await outcomeOf(subject, newSide()), hash: SCENARIOS.get(subject)!.hash }
      if (SAVED) writeFileSync(SAVED, JSON.stringify(saved, null, 1))
    }
  })
  return saved
}

t.test('tapmesh behaves as Swarm does', { skip: lacking(NEEDS) }, async t => {
  if (SUBJECTS.length === 0) throw new Error(`SUBJECTS names no subject; specify some of ${ALL.join(',')}`)
  const outcomes = await swarmOutcomes()
  let checks = 0
  await onTapmesh(async newSide => {
    for (const subject of SUBJECTS) {
      await t.test(subject, async t => {
        const [swarm, tapmesh] = [outcomes[subject]!, await outcomeOf(subject, newSide())]
        const listed = Object.fromEntries(LISTED.filter(([name]) => name.startsWith(`${subject}: `)))
        const problems = [
          ...swarm.errors.map(error => `Swarm: ${error}`),
          ...tapmesh.errors.map(error => `tapmesh: ${error}`),
          ...problemsOf(swarm.results, tapmesh.results, listed),
        ]
        const count = Object.keys(swarm.results).length
        const title = `${count} checks, of which ${Object.keys(listed).length} differ as listed`
        t.ok(problems.length === 0, title, { problems, at: null, stack: '' })
        checks += count
      })
    }
  })
  t.same(LISTED.map(([name]) => name).filter(name => !ALL.includes(name.split(': ')[0]!)), [],
    'every listed check has a subject')
  if (SUBJECTS.length === ALL.length) t.ok(checks >= CHECKS_MIN, `${checks} checks, of which ${LISTED.length} differ`)
})
