// The diagnosis and the report for a host whose daemon is not running, which is when users need them most.
import { existsSync, readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { adaptAdvice } from '../../../base/daemonset.ts'
import { ApiError } from '../../../base/errors.ts'
import { reportArchive } from '../../../base/report-archive.ts'
import { absenceOfModule } from '../../../base/requirements.ts'
import { ownManifest } from '../../../base/version.ts'
import { definitionOf } from '../../../daemon/diagnostics/doctor/definitions.ts'
import { hostFiles } from '../../../kernel/process/host-report.ts'
import type { Diagnosis } from '../../client.ts'

const CONFIGURATION = '/etc/tapmesh/tapmesh.yaml'
const TUN_DEVICE = '/dev/net/tun'
const SYSTEMD = '/run/systemd/system'

/** Whether nothing listens on the socket. A daemon that times out is running, and does not count. */
export function isAbsence(error: unknown): boolean {
  return error instanceof ApiError && ['ENOENT', 'ECONNREFUSED'].includes(String(error.facts['errno']))
}

export function absenceDiagnosis(socketPath: string): Diagnosis {
  const mend = existsSync(SYSTEMD)
    ? 'systemctl start tapmesh\njournalctl -u tapmesh -n 20   # shows why it stopped' : 'tapmesh daemon'
  const { id, severity, title } = definitionOf('daemon')
  const text = `the daemon is not running: cannot connect to ${socketPath}`
  const noTun = absenceOfModule('tun')
  const problem = existsSync(TUN_DEVICE) ? { text, mend } : { text: `${text}; ${noTun.text}`, mend: noTun.fix }
  const findings = [{ check: id, node: hostname(), ...problem, mend: adaptAdvice(problem.mend), severity }]
  return { nodes: [], notes: ['all other checks require a running daemon'],
    checks: [{ name: id, about: title, notTested: [], findings }] }
}

/** A report about this host only. */
export async function absenceReport(): Promise<Buffer> {
  const files = { ...await hostFiles(ownManifest().version),
    ...existsSync(CONFIGURATION) ? { 'tapmesh.yaml': readFileSync(CONFIGURATION, 'utf8') } : {} }
  return reportArchive({ 'findings.txt': 'error: the daemon is not running\n',
    ...Object.fromEntries(Object.entries(files).map(([name, text]) => [`${hostname()}/${name}`, text])) })
}
