// tapmesh ping: the way to another node, below the overlay and in the mesh; or through the overlay to a
// task or service.
import { constants } from 'node:os'
import type { Command } from 'commander'
import { ConflictError, NotFoundError } from '../../../base/errors.ts'
import type { Client, EchoView, PingView } from '../../client.ts'
import { PING_COUNT, PING_COUNT_MAX } from '../../limits.ts'
import { clientOf } from '../connect.ts'
import { complain, EXIT_FAILED, EXIT_SIGNAL_BASE, ExitError } from '../failure.ts'
import { addViewOptions, type ViewOptions, viewPrinter } from '../output.ts'
import { tableText } from '../table.ts'
import { wholeNumber } from '../../values/words.ts'
import { addExample } from '../words.ts'
import { addPingLine, lineCells, PING_HEADING, type PingLine } from './ping-line.ts'
import { echoes, echoText, nextStep } from './ping-overlay.ts'

type Options = ViewOptions & { count?: number; from?: string; ipv6?: true }

export function define(command: Command): void {
  command
    .description('Measure loss and round-trip time. A node is pinged by ICMP (underlay) and on its gossip port '
      + '(mesh), and the path MTU and blocked tunnels are reported. A task, service or address is pinged through the '
      + 'overlay from a local task on the same network, or from a temporary task if there is none; the command then '
      + 'exits with 1 if no reply arrives.')
    .argument('<target>', 'node name or ID, service, task on any node, or overlay address')
    .option('-c, --count <n>', `number of probes per path (default: ${PING_COUNT})`,
      wholeNumber('--count', 1, PING_COUNT_MAX))
    .option('--from <task>', 'local task to send overlay pings from')
    .option('-6, --ipv6', 'ping the IPv6 address of the task or service')
    .action(async (target: string, { count = PING_COUNT, from, ipv6, ...options }: Options) => {
      const client = clientOf(command)
      const showNode = viewPrinter(options, pingText)
      const showEcho = viewPrinter(options, echoText)
      const isOverlay = from !== undefined || ipv6 === true || await isOverlayName(client, target)
      const stranger = isOverlay ? new NotFoundError('') : await showIfNode(client, target, count, showNode)
      if (stranger === null) return
      const echo = await echoes({ client, to: target, from, count, repeat, ipv6: ipv6 === true }).catch((error: unknown) => {
        if (!(error instanceof NotFoundError) || isOverlay || 'node' in error.facts) throw error
        // In no cluster, or an ambiguous id: there is more to say than that nothing is called so.
        throw stranger instanceof ConflictError ? stranger
          : new NotFoundError(`node "${target}" not found; ${error.message}`)
      })
      showEcho(echo)
      if (echo.received > 0) return
      complain(`no reply from ${target}; ${nextStep(echo)}`)
      throw new ExitError(EXIT_FAILED)
    })
  addViewOptions(command, '{{.pathMtuOctets}}')
  addExample(command, 'tapmesh ping node2', 'tapmesh ping web', 'tapmesh ping --from web.1 10.0.1.7')
}

/** The name of a task or service wins over a prefix of a node's ID, but not over a node's name. */
async function isOverlayName(client: Client, target: string): Promise<boolean> {
  if (!(await client.dnsNames()).some(({ name }) => name === target.toLowerCase())) return false
  return await client.cluster() === null || !(await client.nodes()).some(({ name }) => name === target)
}

/** @returns why the daemon knows no such node; null: it was one */
async function showIfNode(client: Client, node: string, count: number, show: (ping: PingView) => void,
): Promise<Error | null> {
  try {
    show(await repeat(count, () => client.pingNode(node, 1), addPing))
    return null
  } catch (error) {
    if (error instanceof NotFoundError || error instanceof ConflictError) return error
    throw error
  }
}

/** One probe after the other. Ctrl-C ends it early, with what has come until then. */
async function repeat<T extends PingView | EchoView>(count: number, ask: () => Promise<T>,
  add: (sum: T, next: T) => T): Promise<T> {
  const interrupted = Promise.withResolvers<null>()
  const stop = (): void => interrupted.resolve(null)
  process.once('SIGINT', stop)
  try {
    let sum: T | null = await Promise.race<T | null>([ask(), interrupted.promise]) as T | null
    if (sum === null) throw new ExitError(EXIT_SIGNAL_BASE + constants.signals.SIGINT)
    for (let sent = 1; sent < count; sent++) {
      const next = await Promise.race<T | null>([ask(), interrupted.promise]) as T | null
      if (next === null) break
      sum = add(sum, next)
    }
    return sum
  } finally {
    process.off('SIGINT', stop)
  }
}

function addPing(sum: PingView, next: PingView): PingView {
  return { ...next, underlay: addLine(sum.underlay, next.underlay),
    mesh: addLine(sum.mesh, next.mesh), notes: [...new Set([...sum.notes, ...next.notes])] }
}

function addLine(sum: PingLine | null, next: PingLine | null): PingLine | null {
  return sum === null || next === null ? sum ?? next : addPingLine(sum, next)
}

function pingText({ underlay, mesh, pathMtuOctets, notes }: PingView): string {
  const rows = [['underlay', underlay] as const, ['mesh', mesh] as const].map(([name, line]) => lineCells(name, line))
  const table = tableText(PING_HEADING, rows)
  const mtu = pathMtuOctets === null ? 'unknown' : `${pathMtuOctets} bytes`
  return [table, `\nPath MTU: ${mtu}`, ...notes].join('\n')
}
