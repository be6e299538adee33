// What a report has of a daemon, as text by file name: its state, its log, and what all nodes share.
import { lastLogLines } from '../../../base/log.ts'
import { redact, redactLines } from '../../../base/redact.ts'
import { cut, type ReportFiles } from '../../../base/report-archive.ts'
import { FILE_LETTERS_MAX, hostFiles } from '../../../kernel/process/host-report.ts'
import type { Config } from '../../common/config.ts'
import type { Cluster } from '../../orchestrator/membership/cluster.ts'
import type { StatusView } from '../status/views.ts'
import type { TaskView } from '../../runtime/tasks/views.ts'

/** Rows of others are named, and what is in them is not: keys of the mesh, secrets, and what is not known yet. */
const TOLD_TABLES = ['node', 'network', 'endpoint', 'subnets', 'ports', 'service', 'rollout', 'node-spec', 'lease', 'task', 'request',
  'volume']

type NodeParts = Readonly<{ config: Config; status: StatusView; tasks: readonly TaskView[] }>

export async function nodeFiles({ config, status, tasks }: NodeParts): Promise<ReportFiles> {
  return {
    'status.json': cut(json(status), FILE_LETTERS_MAX), 'tasks.json': cut(json(tasks), FILE_LETTERS_MAX),
    'configuration.json': json(config), 'log.txt': redactLines(lastLogLines()), ...await hostFiles(status.version),
  }
}

/** What all nodes share, as the node that was asked has it. */
export function tableFiles(cluster: Cluster): ReportFiles {
  return Object.fromEntries(cluster.tables().map(({ table }) => [`tables/${table}.json`,
    json(cluster.table(table).map(row => TOLD_TABLES.includes(table) ? row : { ...row, value: undefined }))]))
}

function json(value: unknown): string {
  return `${JSON.stringify(redact(value), null, 1)}\n`
}
