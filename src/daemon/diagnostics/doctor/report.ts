// Builds the archive of `tapmesh report`: for this node and, if it is a manager, for all others.
import { z } from 'zod'
import { messageOf } from '../../../base/errors.ts'
import { redact } from '../../../base/redact.ts'
import { reportArchive, type ReportFiles } from '../../../base/report-archive.ts'
import type { Needs } from '../../network/parts.ts'
import type { Cluster } from '../../orchestrator/membership/cluster.ts'
import type { StatusView } from '../status/views.ts'
import type { TaskView } from '../../runtime/tasks/views.ts'
import { SUBJECTS } from './check.ts'
import { findingText, summaryText } from './findings.ts'
import { nodeFiles, tableFiles } from './report-files.ts'
import type { Diagnosis, DoctorControl } from './views.ts'

/** How many nodes are queried at once, because each response may have megabytes. */
const ASKED_AT_ONCE = 8
const filesShape = z.record(z.string().regex(/^[a-z]+\.(?:txt|json)$/), z.string())

export type ReportParts = Needs<'config' | 'state'> & Readonly<{
  cluster: Cluster
  statusOf: () => Promise<StatusView>
  tasks: Readonly<{ list: () => readonly TaskView[] }>
}>

/** @returns a tar archive, compressed by gzip */
export async function makeReport(parts: ReportParts, diagnose: DoctorControl['diagnose'], signal: AbortSignal,
): Promise<Buffer> {
  const { cluster, state } = parts
  const [diagnosis, nodes] = await Promise.all([diagnose(signal), allFiles(parts, signal)])
  return reportArchive({
    'findings.txt': findingsText(diagnosis),
    'findings.json': `${JSON.stringify(redact(diagnosis), null, 1)}\n`,
    ...state.link === null ? {} : tableFiles(cluster), ...nodes,
  })
}

/** This node's files, which it also sends to managers. */
export async function ownFiles({ config, statusOf, tasks }: Pick<ReportParts, 'config' | 'statusOf' | 'tasks'>,
): Promise<ReportFiles> {
  return nodeFiles({ config, status: await statusOf(), tasks: tasks.list() })
}

/** The files by "NODE/FILE". For a node that cannot be queried, one file has the reason. */
async function allFiles(parts: ReportParts, signal: AbortSignal): Promise<ReportFiles> {
  const { cluster, config, state } = parts
  const { link } = state
  const self = config.node.name
  const waiting = link?.isManager === true ? cluster.nodes().filter(node => !node.self) : []
  const found: Record<string, string> = {}
  const keep = (node: string, files: ReportFiles): void => {
    for (const [file, text] of Object.entries(files)) found[`${node}/${file}`] = text
  }
  const takeTurns = async (): Promise<void> => {
    for (let node = waiting.shift(); node !== undefined; node = waiting.shift()) {
      try {
        if (node.status === 'Down') throw new Error('the node is down')
        const body = await link!.rpc.node(node.id, line => line.observe(SUBJECTS.report, {}), { signal })
        keep(node.name, filesShape.parse(body))
      } catch (error) {
        const reason = messageOf(error)
        keep(node.name, { 'missing.txt': `no data from ${node.name}: ${reason}\n` })
      }
    }
  }
  await Promise.all([ownFiles(parts).then(files => keep(self, files)),
    ...Array.from({ length: ASKED_AT_ONCE }, takeTurns)])
  return found
}

/** Each text is redacted by itself: the output of a health check is hidden up to the end of its text. */
export function findingsText(diagnosis: Diagnosis): string {
  const { checks, notes } = redact(diagnosis) as Diagnosis
  const findings = checks.flatMap(one => one.findings).map(finding => `${findingText(finding)}\n`)
  return [`${summaryText({ checks })}\n`, ...findings, ...notes].join('\n')
}
