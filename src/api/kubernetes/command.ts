// tapmesh _kubernetes: the command of the DaemonSet's container.
import type { Command } from 'commander'
import { systemClock } from '../../base/clock.ts'
import { componentLog, makeLog } from '../../base/log.ts'
import { runAgent } from './agent.ts'
import { readOptions } from './options.ts'

export function define(command: Command): void {
  command.action(async () => {
    // Invalid options fail here, while the previous pod still runs the daemon.
    const options = readOptions(process.env)
    const log = await makeLog({ level: 'info', format: 'json' }, options.nodeName)
    const stop = new AbortController()
    for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => stop.abort())
    await runAgent(options, systemClock, componentLog(log, 'kubernetes'), stop.signal)
  })
}
