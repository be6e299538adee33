// tapmesh report: writes one archive with what troubleshooting needs, and without secrets.
import { buffer } from 'node:stream/consumers'
import type { Command } from 'commander'
import { octetsText } from '../../../base/text.ts'
import { isStdout, writeArchive } from '../archive-files.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { working } from '../working.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Collect diagnostics for a bug report: doctor findings, cluster tables, and the status, counters, '
      + 'recent log, settings, routes and firewall rules of each node (on a worker, only its own). The archive names '
      + 'hosts, addresses, services and programs. It omits keys, tokens, secrets, configs, environment and label '
      + 'values, command arguments and task output.')
    .option('-o, --output <file>', 'output file, or "-" for stdout (default: ./tapmesh-report-DATE.tar.gz)')
    .action(async ({ output }: { output?: string }) => {
      const client = clientOf(command)
      let isAlone = false
      const octets = await working('collecting diagnostics', buffer(client.report()).catch(async error => {
        const { absenceReport, isAbsence } = await import('./absent-daemon.ts')
        if (!isAbsence(error)) throw error
        isAlone = true
        return absenceReport()
      }))
      const path = output ?? `tapmesh-report-${dateText(new Date())}.tar.gz`
      // Another user can predict the default name, and create a link there.
      await writeArchive([octets], path, { followsLink: output !== undefined })
      if (isStdout(path)) return
      print(`${path} (${octetsText(octets.length)}) contains ${isAlone
        ? 'host information only, because the daemon is not running'
        : 'status, tables, counters, logs, routes, firewall rules and doctor findings'}.\n`
        + 'Review it before sharing: it names hosts, addresses, services and programs.\n'
        + 'It omits keys, tokens, secrets, environment values and task output.')
    })
  addExample(command, 'tapmesh report', 'tapmesh report -o /tmp/report.tar.gz', 'tapmesh report -o - | tar tz')
}

/** "20261224-183000", in local time. */
function dateText(now: Date): string {
  const two = (value: number): string => String(value).padStart(2, '0')
  return `${now.getFullYear()}${two(now.getMonth() + 1)}${two(now.getDate())}-${
    two(now.getHours())}${two(now.getMinutes())}${two(now.getSeconds())}`
}
