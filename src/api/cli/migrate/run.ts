// One run of the command: it plans, shows the plan, and carries it out once that is confirmed.
import { ConflictError, messageOf, TapmeshError } from '../../../base/errors.ts'
import { plural, shellWord } from '../../../base/text.ts'
import type { SwarmService } from './engine.ts'
import { removeLeftovers } from './jobs.ts'
import { Journal } from './journal.ts'
import { withLock } from './lock.ts'
import { isAbandoned } from './member.ts'
import { moveGroup, prepare } from './move.ts'
import type { Findings } from './plan/findings.ts'
import { makePlan, type PlanOptions } from './plan/plan.ts'
import { planRollback } from './plan/rollback.ts'
import { Gate } from './restore.ts'
import { rollBack } from './rollback.ts'
import { retry, waitUntilRunning } from './start.ts'
import { checkUnchanged } from './stop.ts'
import type { Session, Systems } from './swarm.ts'

export type RunOptions = PlanOptions & Readonly<{
  rollback: boolean
  dryRun: boolean
  /** Throws if the user declines. */
  confirm: (question: string) => Promise<void>
  /** Gets what the user must know if the command is interrupted from now on. */
  onAdvice: (advice: string) => void
}>

export async function runMigration(systems: Systems, options: RunOptions): Promise<void> {
  const { client, engine } = systems
  const self = (await client.nodes()).find(node => node.self)!
  if (self.role !== 'manager') {
    throw new ConflictError('this node is a tapmesh worker; run the command on a host that is a manager of both Swarm '
      + 'and tapmesh')
  }
  await withLock(client, self, async () => {
    await removeLeftovers(client)
    const session = { ...systems, journal: await Journal.open(client, engine.socketPath) }
    if (!options.dryRun) await forgetAbandoned(session)
    await (options.rollback ? goBack : goForward)(session, options)
  })
}

/** Drops the entries of unfinished services that Swarm has lost, or has never stopped. `doctor` would report them forever. */
async function forgetAbandoned({ engine, journal }: Session): Promise<void> {
  const unfinished = [...journal.entries].filter(([, { record }]) => record.phase !== 'moved')
  if (unfinished.length === 0) return
  const specs = new Map((await engine.json<SwarmService[]>('/services')).map(({ Spec }) => [Spec.Name, Spec]))
  const abandoned = unfinished.filter(([name, entry]) => !specs.has(name) || isAbandoned(entry, specs.get(name)!))
  if (abandoned.length === 0) return
  const isRestoring = unfinished.some(one => one[1].record.phase === 'restoring' && !abandoned.includes(one))
  if (!isRestoring) await new Gate(engine, journal.paused).open()
  await journal.write(abandoned.map(([name]) => [name, null]), isRestoring ? journal.paused : [])
}

async function goForward(session: Session, options: RunOptions): Promise<void> {
  const plan = await makePlan(session, options)
  if (plan === null) return session.report('Nothing to migrate')
  if (!await review(session, plan, options, 'The services are down from their stop until they run in tapmesh.')) return
  const back = ['tapmesh migrate --rollback', ...options.names.map(shellWord)].join(' ')
  const harmless = 'no further service was stopped; run the command again to continue'
  await advising(options, harmless, prepare(session, plan))
  for (const group of plan.groups) {
    await advising(options, harmless, checkUnchanged(session, group.services, plan.swarm))
    await advising(options,
      `these services may be down: ${group.services.map(({ spec }) => spec.Name).join(', ')}; run the `
        + `command again to continue, or \`${back}\` to return to Swarm`, moveGroup(session, plan, group))
  }
  for (const member of plan.retried) await retry(session, member)
  for (const member of plan.retried) await waitUntilRunning(session, member)
  session.report(`Done. Swarm keeps the stopped services and their volumes; to return to them, run: ${back}`)
}

async function goBack(session: Session, options: RunOptions): Promise<void> {
  const plan = await planRollback(session, options.names)
  if (plan === null) return session.report('Nothing to roll back')
  if (!await review(session, plan, options, 'The services are down from their removal until they run in Swarm.')) return
  const faults = await advising(options, 'the services may be down; run the command again to continue, and until then '
    + 'activate no paused node of the Swarm', rollBack(session, plan))
  if (faults.length > 0) throw new ConflictError(`the services are back in Swarm, but ${faults.join('; ')}`)
  session.report(`Running in Swarm: ${plan.members.map(({ spec }) => spec.Name).join(', ')}`)
}

/** Prints a plan. @returns whether to carry it out @throws ConflictError if it has problems, or the user declines */
async function review({ report }: Session, { notes, problems, steps }: Findings, { confirm, dryRun }: RunOptions,
  question: string): Promise<boolean> {
  for (const [title, lines] of [['Plan', steps], ['Does not carry over', notes], ['Problems', problems]] as const) {
    if (lines.length > 0) report([`${title}:`, ...new Set(lines)].join('\n').replaceAll('\n', '\n  '))
  }
  if (problems.length > 0) {
    throw new ConflictError(`the plan has ${plural(new Set(problems).size, 'problem')}, and nothing was changed`)
  }
  if (!dryRun) await confirm(question)
  return !dryRun
}

async function advising<T>({ onAdvice }: RunOptions, advice: string, work: Promise<T>): Promise<T> {
  onAdvice(advice)
  try {
    return await work
  } catch (error) {
    throw new TapmeshError(error instanceof TapmeshError ? error.code : 'TM_MIGRATION',
      `${messageOf(error)}; ${advice}`, {}, error)
  }
}
