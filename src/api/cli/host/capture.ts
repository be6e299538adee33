// tapmesh capture: packets as they pass, on the underlay or at each hop inside of it.
import type { Command } from 'commander'
import { ApiError, UsageError } from '../../../base/errors.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { addExample, collect, wholeNumber } from '../words.ts'

const COUNT_MAX = 2 ** 31
/** The UDP port of VXLAN: RFC 7348 section 5. */
const VXLAN_PORT = 4789

type Options = {
  interface?: string; write?: string; count?: number; hop?: string | true; node?: string[]; network?: string; past?: true
}

export function define(command: Command): void {
  command
    .description('Show VXLAN packets of the underlay as they pass: outer addresses, VNI, inner frame. Needs root. '
      + 'With --hop, --node, --network or --past: frames of tasks, at each hop of their way, as the daemons have noted '
      + 'them. Ctrl-C ends it.')
    .argument('[filter...]', 'pcap-filter(7) expression (default: "udp port 4789", of hops all)')
    .option('-i, --interface <device>', 'device (default: the underlay of the daemon)')
    .option('-w, --write <file>', 'write packets to a pcap file, or with "-" to stdout; of hops pcapng')
    .option('-c, --count <n>', 'end after this many packets', wholeNumber('--count', 1, COUNT_MAX))
    .option('--hop [hops]', '"all", or some of from-task, to-tunnel, from-tunnel, to-task, dropped, answered, with commas')
    .option('--node <nodes>', 'on managers "all", or names with commas (default: this node)', collect)
    .option('--network <network>', 'only frames of this network')
    .option('--past', 'what the flight recorder has of the last seconds')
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
  addSocketOption(command)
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
    throw new UsageError('-i names a device of the underlay, and --hop, --node, --network and --past look inside; leave one out')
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
    throw new ApiError(`${error.message}, or name the device with -i`, error.facts, error)
  }
}
