// tapmesh doctor: reports each problem, its location and its fix. Exits with 1 if it finds any.
import type { Command } from 'commander'
import { labelOf } from '../../../daemon/diagnostics/doctor/definitions.ts'
import { findingText, summaryText, withSeverities } from '../../../daemon/diagnostics/doctor/findings.ts'
import type { Diagnosis } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { EXIT_FAILED, ExitError } from '../failure.ts'
import { addViewOptions, print, type ViewOptions, viewPrinter } from '../output.ts'
import { working } from '../working.ts'
import { addExample } from '../words.ts'
import { columnsOf, wrapAdvice, wrapLine } from '../wrap.ts'

type Options = ViewOptions & Readonly<{ clean?: boolean; verbose?: boolean }>

export function define(command: Command): void {
  addViewOptions(command, '{{len .nodes}}')
  command
    .description('Check for problems and report the severity, node and fix of each. Checks change nothing. On a '
      + 'manager they cover all nodes, on a worker only that node. They use counter increases, not totals, so some '
      + 'need the daemon to have run for 10 seconds. Exits with 1 on any error or warning.')
    .option('-v, --verbose', 'list all checks, including skipped ones and the reason')
    .option('--clean', 'remove and list this node\'s orphaned task namespaces and directories, instead of checking')
    .action(async (options: Options) => {
      if (options.clean === true) return print((await clientOf(command).cleanUp()).join('\n'))
      const show = viewPrinter(options, (diagnosis: Diagnosis) =>
        diagnosisText(diagnosis, options.verbose === true, columnsOf(process.stdout)))
      const client = clientOf(command)
      const received = await working('checking nodes', client.doctor()).catch(async error => {
        const { absenceDiagnosis, isAbsence } = await import('./absent-daemon.ts')
        if (!isAbsence(error)) throw error
        return absenceDiagnosis(client.socketPath)
      })
      // A daemon that has not been restarted since an upgrade sends no severities.
      const diagnosis = { ...received, checks: withSeverities(received.checks) }
      show(diagnosis)
      if (diagnosis.checks.some(({ findings }) => findings.length > 0)) throw new ExitError(EXIT_FAILED)
    })
  addExample(command, 'tapmesh doctor', 'tapmesh doctor -v', 'tapmesh doctor --json')
}

export function diagnosisText({ checks, nodes, notes }: Diagnosis, isVerbose: boolean, columns = Infinity): string {
  const findings = checks.flatMap(one => one.findings).map(finding => findingText(finding).split('\n')
    .map((line, n) => n === 0 ? wrapLine(line, columns) : wrapAdvice(line, columns)).join('\n'))
  const list = checks.flatMap(one => lineOf(one, nodes.length).split('\n'))
    .map(line => wrapLine(line, columns, ' '.repeat(7))).join('\n')
  const advice = notes.map(note => note.split('\n').map(line => wrapAdvice(line, columns)).join('\n'))
  return [summaryText({ checks }), ...findings, ...isVerbose ? [list] : [], ...advice].join('\n\n')
}

/** "ok     forwarding: IP forwarding is enabled" */
function lineOf({ about, findings, name, notTested }: Diagnosis['checks'][number], nodes: number): string {
  const state = findings.length > 0 ? 'found' : notTested.length >= nodes ? '-' : 'ok'
  const reasons = [...Map.groupBy(notTested, ({ reason }) => reason)].map(([reason, same]) =>
    `\n${' '.repeat(7)}not tested on ${same.map(({ node }) => node).join(', ')}: ${reason}`)
  return `${state.padEnd(7)}${labelOf(name)}: ${about}${reasons.join('')}`
}
