// docs/reference/doctor.md, from the definitions of the checks.
import { DOCTOR_CHECKS, labelOf } from '../../src/daemon/diagnostics/doctor/definitions.ts'
import { code, escaped, page } from './markdown.ts'

const SCOPES = { cli: 'in the client', node: 'on every node', cluster: 'once for the cluster' }

export function doctorPage(): string {
  return page('Doctor checks', 'src/daemon/diagnostics/doctor/definitions.ts', [
    '[`tapmesh doctor`](cli.md#tapmesh-doctor) reports its checks in this order. An **error** means that something\n'
      + 'does not work, a **warning** that it is degraded or at risk. Both make the command exit with code 1.',
    ...DOCTOR_CHECKS.flatMap(({ id, title, severity, scope, description }) => [
      `## ${code(labelOf(id))}`,
      escaped(`Passes if: ${title}. ${description}`),
      `Severity: ${severity}. Runs ${SCOPES[scope]}.${labelOf(id) === id ? '' : ` ID in JSON: ${code(id)}.`}`,
    ]),
  ])
}
