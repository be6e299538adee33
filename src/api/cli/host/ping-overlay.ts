// Pings a task or service through the overlay, from a task of this node or from a temporary one.
import { setTimeout as delay } from 'node:timers/promises'
import { ConflictError } from '../../../base/errors.ts'
import type { Client, EchoView } from '../../client.ts'
import { tableText } from '../table.ts'
import { addPingLine, lineCells, PING_HEADING } from './ping-line.ts'

const OWN_TASK = `ping-${process.pid}`
const INTERVAL_MS = 300
/** The longest that one echo request without a reply takes, including overhead. */
const ECHO_SECONDS_MAX = 3

type Repeat = (count: number, ask: () => Promise<EchoView>, add: (sum: EchoView, next: EchoView) => EchoView,
) => Promise<EchoView>
type Asked = Readonly<{ client: Client; to: string; from: string | undefined; count: number; repeat: Repeat
  ipv6: boolean }>

/** @throws NotFoundError if nothing has the name `to` */
export async function echoes(asked: Asked): Promise<EchoView> {
  try {
    return await echoesFrom(asked)
  } catch (error) {
    const network = error instanceof ConflictError && asked.from === undefined ? error.facts['network'] : null
    if (typeof network !== 'string') throw error
    return await fromOwnTask(asked, network)
  }
}

async function echoesFrom({ client, count, from, ipv6, repeat, to }: Asked): Promise<EchoView> {
  let before: EchoView | null = null
  return repeat(count, async () => {
    if (before !== null) await delay(INTERVAL_MS)
    // All requests use the same source as the first.
    before = await client.ping(to, { count: 1, from: before?.from ?? from, ipv6 })
    return before
  }, (sum, next) => ({ ...next, ...addPingLine(sum, next), notes: [...new Set([...sum.notes, ...next.notes])] }))
}

/**
 * Pings from a temporary task, when this node has none in the network. The task exits by itself if this process is
 * killed.
 */
async function fromOwnTask(asked: Asked, network: string): Promise<EchoView> {
  const { client, count } = asked
  const { id, name } = await client.runTask({ name: OWN_TASK, networks: [{ network }], remove: true,
    command: ['sleep', String(10 + count * ECHO_SECONDS_MAX)] })
  try {
    return { ...await echoesFrom({ ...asked, from: name }), from: name }
  } finally {
    await client.removeTask(id, true)
  }
}

export function echoText(echo: EchoView): string {
  const { address, from, network, notes, to } = echo
  const place = [...to === address ? [] : [address], ...network === null ? [] : [`network ${network}`]]
  return [tableText(PING_HEADING, [lineCells('overlay', echo)]),
    `\nFrom ${from} to ${to}${place.length === 0 ? '' : ` (${place.join(', ')})`}`, ...notes].join('\n')
}

/** What to run when no reply has arrived. */
export function nextStep({ address, from, kind, network, node }: EchoView): string {
  if (network === null) return 'run `tapmesh doctor` to check egress'
  const trace = from === OWN_TASK ? '`tapmesh trace --dropped` during the ping'
    : `\`tapmesh trace --what-if 'icmp ${from} > ${address}'\``
  const first = node !== undefined ? `\`tapmesh ping ${node}\` to check the tunnel, and `
    : kind === 'service' ? '`tapmesh service ls` to check that the service has a running task, and ' : ''
  return `run ${first}${trace} to see whether tapmesh drops the packet`
}
