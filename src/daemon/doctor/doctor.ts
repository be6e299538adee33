// Looks for what is wrong: runs all checks side by side, each with its time limit, on this node and,
// asked on a manager, on all others.
import { TapmeshError } from '../../base/errors.ts'
import { settlesWithin } from '../../base/promises.ts'
import type { Exclusive } from '../exclusive.ts'
import type { NodeView } from '../membership/views.ts'
import { observeNode } from '../records/observers.ts'
import type { Tasks } from '../tasks/tasks.ts'
import { CHECK_MS_MAX, type Check, type CheckResult, type DoctorParts, SUBJECTS } from './check.ts'
import { type Examined, merge, readExamined } from './merge.ts'
import type { Checked, Diagnosis, DoctorControl } from './views.ts'

type Parts = Omit<DoctorParts, 'status'> & Readonly<{
  statusOf: () => Promise<DoctorParts['status']>
  changes: Exclusive
  tasks: Pick<Tasks, 'list'>
}>

export function makeDoctor(parts: Parts): DoctorControl {
  const { changes, core } = parts
  core.observers.set(SUBJECTS.findings, async () => ({ checks: await examine(parts, false, new AbortController().signal) }))
  core.observers.set(SUBJECTS.report, async () => (await import('./report.ts')).ownFiles(parts))
  const diagnose = async (signal: AbortSignal): Promise<Diagnosis> => {
    const asked = others(parts)
    const [own, ...rest] = await Promise.all([
      examine(parts, true, signal).then((checks): Examined => ({ node: core.config.node.name, checks })),
      ...asked.map(node => examineOther(parts, node, signal)),
    ])
    return merge([own!, ...rest], notesOf(parts))
  }
  return {
    diagnose,
    report: async signal => (await import('./report.ts')).makeReport(parts, diagnose, signal),
    clean: async () => {
      const { removeLeftovers } = await import('./leftovers.ts')
      return changes.run(() => removeLeftovers(core))
    },
  }
}

/** @param isAsked by a person, and not by another node */
async function examine(parts: Parts, isAsked: boolean, signal: AbortSignal): Promise<Checked[]> {
  const { CHECKS } = await import('./checks.ts')
  return runChecks(CHECKS.filter(({ isOfCluster = false }) => isAsked || !isOfCluster),
    { ...parts, status: await parts.statusOf() }, signal)
}

/** Nodes that can be asked. */
function others({ cluster, core }: Parts): NodeView[] {
  return core.link?.isManager === true ? cluster.nodes().filter(({ self, status }) => !self && status === 'Ready') : []
}

function notesOf({ cluster, core }: Parts): string[] {
  if (core.link === null || core.link.isManager || cluster.nodes().length === 1) return []
  return ['only this worker node was checked; run `tapmesh doctor` on a manager to check all nodes']
}

async function examineOther({ clock, core, version }: Parts, { id, name }: NodeView, signal: AbortSignal,
): Promise<Examined> {
  try {
    return { node: name, checks: readExamined(await observeNode(core.link!, id, SUBJECTS.findings, {}, { clock, version, signal })) }
  } catch (error) {
    return { node: name, fault: error instanceof Error ? error.message : String(error) }
  }
}

/** All of them, side by side. One that fails or is late was not tested. */
export function runChecks(checks: readonly Check[], parts: DoctorParts, signal: AbortSignal,
  limitMs = CHECK_MS_MAX): Promise<Checked[]> {
  const node = parts.core.config.node.name
  return Promise.all(checks.map(async check => {
    const { about, name } = check
    const result = await resultOf(check, parts, signal, limitMs)
    return 'notTested' in result
      ? { name, about, findings: [], notTested: [{ node, reason: result.notTested }] }
      : { name, about, findings: [...result], notTested: [] }
  }))
}

async function resultOf(check: Check, parts: DoctorParts, signal: AbortSignal, limitMs: number,
): Promise<CheckResult> {
  const late = new AbortController()
  let result: CheckResult = { notTested: `timed out after ${limitMs / 1000} s` }
  const run = async (): Promise<void> => {
    try {
      result = await check.run(parts, AbortSignal.any([signal, late.signal]))
    } catch (error) {
      if (!(error instanceof TapmeshError)) {
        parts.core.log.error({ check: check.name, err: error }, 'doctor check failed')
      }
      result = { notTested: error instanceof Error ? error.message : String(error) }
    }
  }
  await settlesWithin(run(), limitMs)
  const told = result // what one finds that does not look at its signal is not told
  late.abort()
  return told
}
