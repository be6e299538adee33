// Runs all doctor checks concurrently, each with a time limit: on this node and, if it is a manager, on all others.
import { messageOf, TapmeshError } from '../../../base/errors.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { absenceText } from '../../../base/requirements.ts'
import type { Exclusive } from '../../common/exclusive.ts'
import type { NodeView } from '../../orchestrator/membership/views.ts'
import type { Tasks } from '../../runtime/tasks/tasks.ts'
import { untestable } from './addons.ts'
import { CHECK_MS_MAX, type Check, type CheckResult, type DoctorParts, findingsOf, SUBJECTS } from './check.ts'
import { type Examined, merge, type NodeNotes, readExamined, readNotes } from './merge.ts'
import { watchOwnLag } from './responsiveness.ts'
import { unansweredProblem } from './unanswered.ts'
import type { Checked, Diagnosis, DoctorControl } from './views.ts'
import { renameNotes } from '../../orchestrator/membership/own-name.ts'
import { partitionAdvice } from '../../orchestrator/membership/partition-advice.ts'

type Parts = Omit<DoctorParts, 'status'> & Readonly<{
  statusOf: () => Promise<DoctorParts['status']>
  changes: Exclusive
  tasks: Pick<Tasks, 'list'>
}>

export function makeDoctor(parts: Parts): DoctorControl {
  const { changes, config, handlers } = parts
  handlers.observe(SUBJECTS.findings,
    async () => ({ checks: await examine(parts, false, new AbortController().signal), ...await ownNotes(parts) }))
  handlers.observe(SUBJECTS.report, async () => (await import('./report.ts')).ownFiles(parts))
  const diagnose = async (signal: AbortSignal): Promise<Diagnosis> => {
    const asked = others(parts)
    const [own, ...rest] = await Promise.all([
      examine(parts, true, signal)
        .then(async (checks): Promise<Examined> => ({ node: config.node.name, checks, ...await ownNotes(parts) })),
      ...asked.map(node => examineOther(parts, node, signal)),
    ])
    return merge([own!, ...rest], notesOf(parts))
  }
  return {
    diagnose,
    report: async signal => (await import('./report.ts')).makeReport(parts, diagnose, signal),
    clean: async () => {
      const { removeLeftovers } = await import('./leftovers.ts')
      return changes.run(() => removeLeftovers(parts))
    },
  }
}

/** @param isAsked the request came from a user, not from another node */
async function examine(parts: Parts, isAsked: boolean, signal: AbortSignal): Promise<Checked[]> {
  const { CHECKS } = await import('./checks.ts')
  return runChecks(CHECKS.filter(({ isOfCluster = false }) => isAsked || !isOfCluster),
    { ...parts, status: await parts.statusOf() }, signal)
}

async function ownNotes({ config, modules }: Parts): Promise<NodeNotes> {
  const { absences } = await import('./absences.ts')
  const lacking = absences(modules.missing).filter(({ isRequired }) => !isRequired).map(absenceText)
  return { untestable: untestable(), lacking, naming: renameNotes(config) }
}

/** The other nodes that can be queried. */
function others({ cluster, state }: Parts): NodeView[] {
  return state.link?.isManager === true ? cluster.nodes().filter(({ self, status }) => !self && status === 'Ready') : []
}

function notesOf({ cluster, plane, state }: Parts): string[] {
  if (state.link === null || cluster.nodes().length === 1) return []
  // Kubernetes may replace most managers at once, so its cluster must not require a majority.
  if (state.link.isManager) return plane.publisher.policies.kubernetes.isActive ? [] : partitionAdvice(state.link.records)
  return ['only this worker node was checked; run `tapmesh doctor` on a manager to check all nodes']
}

export async function examineOther(parts: Parts, node: NodeView, signal: AbortSignal): Promise<Examined> {
  const isSelfLate = watchOwnLag(parts)
  let hasGreeted = false
  try {
    const body = await parts.state.link!.rpc.node(node.id, line => {
      hasGreeted = true
      return line.observe(SUBJECTS.findings, {})
    }, { signal })
    return { node: node.name, checks: readExamined(body), ...readNotes(body) }
  } catch (error) {
    const problem = await unansweredProblem(parts, node, { error, hasGreeted, isSelfLate: isSelfLate() }, signal)
    return problem === null ? { node: node.name, fault: messageOf(error) }
      : { node: node.name, fault: 'it did not respond', finding: findingsOf('nodes', parts, [problem])[0]! }
  }
}

/** Runs the checks concurrently. One that fails or times out counts as not tested. */
export function runChecks(checks: readonly Check[], parts: DoctorParts, signal: AbortSignal,
  limitMs = CHECK_MS_MAX): Promise<Checked[]> {
  const node = parts.config.node.name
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
      if (!(error instanceof TapmeshError) && !signal.aborted) {
        parts.log.error({ check: check.name, err: error }, 'doctor check failed')
      }
      result = { notTested: messageOf(error) }
    }
  }
  await settlesWithin(run(), limitMs)
  const told = result // the late result of a check that ignores its signal is discarded
  late.abort()
  return told
}
