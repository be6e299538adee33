// tapmesh capture: packets as they pass, on the underlay or at each hop inside of it.
import type { Command } from 'commander'
import { ApiError, UsageError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { wholeNumber } from '../../values/words.ts'
import { addExample, collect } from '../words.ts'

const COUNT_MAX = 2 ** 31
/** The UDP port of VXLAN: RFC 7348 section 5. */
const VXLAN_PORT = 4789

type Options = {
  interface?: string; write?: string; count?: number; hop?: string | true; node?: string[]; network?: string; past?: true
}

export function define(command: Command): void {
  command
    .description('Capture packets until interrupted. By default, libpcap captures VXLAN packets on the underlay, '
      + 'which requires root. Printed packets are decrypted if this node\'s keys are readable; -w saves them as sent. '
      + 'With --hop, --node, --network or --past, the daemons record task frames at each overlay hop instead. They '
      + 'keep and filter the first 80 bytes of each frame, and timestamps use this node\'s clock. Recording every '
      + 'frame reduces throughput.')
    .argument('[filter...]', 'pcap-filter(7) expression (default: the VXLAN port on the underlay, all frames at hops)')
    .option('-i, --interface <device>', 'interface to capture on (default: the daemon\'s underlay interface)')
    .option('-w, --write <file>', 'write a pcap file (pcapng for hops), or "-" for stdout')
    .option('-c, --count <n>', 'exit after this many packets', wholeNumber('--count', 1, COUNT_MAX))
    .option('--hop [hops]', 'hops to capture: "all", or a comma-separated list of from-task, to-tunnel, from-tunnel, '
      + 'to-task, dropped, answered')
    .option('--node <nodes>', '"all", or comma-separated node names; other nodes require a manager '
      + '(default: this node)', collect)
    .option('--network <network>', 'capture only frames of this network')
    .option('--past', 'show recent incoming frames from the flight recorder (requires plane.recorderBytes)')
    .action(async (words: string[], options: Options) => {
      const packetsMax = options.count ?? Infinity
      if (asksForHops(options)) return captureInside(command, words, { ...options, packetsMax })
      const { device, port } = await underlayOf(command, options.interface)
      const filter = words.length === 0 ? `udp port ${port}` : words.join(' ')
      // Loaded late: whoever asks for help does not wait for it.
      const { captureUnderlay } = await import('./capture-underlay.ts')
      const { SealedOpener } = await import('./capture-sealed.ts')
      const opener = new SealedOpener(clientOf(command))
      if (options.write === undefined) await opener.refresh()
      await captureUnderlay({ device, filter, port, file: options.write, packetsMax, open: opener.open })
    })
  addExample(command, 'tapmesh capture -c 8', 'tapmesh capture host 192.168.56.12 and udp',
    'tapmesh capture -w - | tshark -r -', 'tapmesh capture --hop dropped --node all',
    'tapmesh capture --node all --network mynet -w web.pcapng tcp port 80')
}

function asksForHops({ hop, network, node, past }: Options): boolean {
  return [hop, network, node, past].some(option => option !== undefined)
}

async function captureInside(command: Command, words: string[], options: Options & { packetsMax: number }): Promise<void> {
  const { hop = true, network, node = ['self'], packetsMax, past = false, write } = options
  if (options.interface !== undefined) {
    throw new UsageError('conflicting options: -i cannot be used with --hop, --node, --network or --past')
  }
  const { captureHops, hopsOf } = await import('./capture-hops.ts')
  const nodes = node.flatMap(names => names.split(',')).filter(name => name !== '')
  await captureHops(clientOf(command), {
    hops: hop === true ? undefined : hopsOf(hop), nodes: nodes.includes('all') ? 'all' : nodes, network, isPast: past,
    filter: words.join(' '), file: write, packetsMax,
  })
}

/** A named device can be watched without a daemon. */
async function underlayOf(command: Command, named: string | undefined) {
  try {
    const { underlay } = await clientOf(command).status()
    return { device: named ?? underlay.device, port: underlay.port }
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    if (named !== undefined) return { device: named, port: VXLAN_PORT }
    throw new ApiError(`${error.message}, or specify the interface with -i`, error.facts, error)
  }
}
