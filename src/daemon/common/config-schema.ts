// The settings of the daemon, each with its limits, default and description. docs/reference/settings.md is generated
// from this file.
import { isIPv6 } from 'node:net'
import { availableParallelism } from 'node:os'
import { z } from 'zod'
import { canonicalIp, familyOf, ipv6Problem, isAddress, isIp, parsePrefix } from '../../base/ip.ts'
import { LOG_FORMATS, LOG_LEVELS } from '../../base/log.ts'
import { TTL_SECONDS } from '../../cluster/dns/message.ts'
import { ROTATE_GAP_MS } from '../../cluster/identity/keyring.ts'
import { checkPoolSubnet, REST_MS } from '../../cluster/networks/ipam.ts'
import { RESTART_MAX_MS } from '../../cluster/tables/restarts.ts'
import { SOURCE_PORTS_PER_WORKER } from '../../kernel/io/port.ts'
import { SENDERS_MAX } from '../../kernel/io/underlay.ts'
import { FLOWS_DEFAULT, FLOWS_MAX } from '../../path/conntrack/memory.ts'
import { CONNECTIONS_DEFAULT, CONNECTIONS_MAX } from '../../path/policy/connections.ts'
import { WORKERS_MAX } from '../../path/steering.ts'
import { REALTIME_PERCENT } from '../../base/realtime-default.ts'

/** A gateway, one address that is kept, and at least one for a task. */
const WAY_OUT_PREFIX_MAX = 29

/** Whether a gateway network can have this subnet at all. */
export function isWayOutSubnet(text: string): boolean {
  try {
    const subnet = parsePrefix(text)
    checkPoolSubnet(subnet)
    return subnet.length <= WAY_OUT_PREFIX_MAX
  } catch {
    return false
  }
}

/** An address that is not unspecified, loopback, link-local, multicast or reserved. */
export function isAdvertisable(text: string): boolean {
  if (familyOf(text) === 6) return isIp(text) && ipv6Problem(text) === null && !/^(?:::|ff..:)/.test(canonicalIp(text))
  return isAddress(text) && !/^(?:0|127|169\.254)\./.test(text) && Number.parseInt(text) < 224
}

/**
 * Long enough to span a round trip between two hosts on one LAN, short enough to cost an idle machine nothing. With one
 * core, the endpoint needs the CPU more.
 */
const MULTI_CPU_SPIN_MICROS = 50
const SPIN_MICROS = availableParallelism() > 1 ? MULTI_CPU_SPIN_MICROS : 0

const NICE = -7
/** A flood must exceed it, although the kernel and interrupts take a part of the CPU. */
const REALTIME_PERCENT_MAX = 80

const SOURCE_PORTS = [1, 2, 4, 8, 16]

/** Headers of eight million frames. */
const RECORDER_OCTETS_MAX = 2 ** 30

const path = z.string().startsWith('/', 'must be an absolute path').max(4096)
const port = z.int().min(1).max(65_535)
/** Text that may be an IPv6 address, which is then put into canonical form. */
const withIpv6 = (isValid: (text: string) => boolean, message: string): z.ZodString => z.string()
  .superRefine((text, context) => {
    const problem = ipv6Problem(text) ?? (isValid(text) ? null : message)
    if (problem !== null) context.addIssue(problem)
  }).overwrite(canonicalIp)
const address = withIpv6(isIp, 'not an IP address')
const advertised = withIpv6(isAdvertisable, 'not an IP address that other hosts can reach')
const address6 = withIpv6(text => text === 'auto' || text === 'off' || (familyOf(text) === 6 && isAdvertisable(text)),
  'must be an IPv6 address, auto or off')

/** YAML 1.1 and systemd take these words for true and false, and people write them. */
const YES_NO: Readonly<Record<string, boolean>> = { yes: true, on: true, no: false, off: false }
const yesNo = z.preprocess(
  value => typeof value === 'string' ? YES_NO[value.toLowerCase()] ?? value : value,
  z.boolean('must be true or false'))

/** "192.168.56.11:9464", "[fd00::1]:9464", "localhost:9464"; ":9464" is all addresses. */
const listenAddress = z.string().transform((text, context) => {
  const [, bracketed, plain = '', digits = ''] = /^(?:\[([^[\]]+)\]|([^:[\]]*)):(\d{1,5})$/.exec(text) ?? []
  const [host, number] = [bracketed ?? plain, Number(digits)]
  const isHost = bracketed === undefined ? host === '' || host === 'localhost' || isAddress(host) : isIPv6(host)
  if (isHost && number >= 1 && number <= 65_535) return { text, host: host === '' ? undefined : host, port: number }
  context.addIssue('not an address with a port, such as 192.168.56.11:9464')
  return z.NEVER
})

/** The former name of each renamed setting. The schema accepts both, and `Config` has the value under both. */
export const ALIASES: Readonly<Record<string, string>> = {
  'egress.enabled': 'wayOut.enabled',
  'egress.subnet': 'wayOut.subnet',
  'plane.coalesceAcks': 'plane.foldSegments',
  'plane.recorderBytes': 'plane.recorderOctets',
  'tasks.logMaxBytes': 'tasks.logOctetsMax',
}

/** SIGHUP applies a setting with this metadata. All others need a restart. */
const RELOADS = { reloads: true }

const section = <Shape extends z.ZodRawShape>(shape: Shape) => {
  const object = z.strictObject(shape)
  return object.prefault({} as z.input<typeof object>)
}

const wayOut = {
  enabled: yesNo.default(true).describe('Give tasks an egress interface, through which they reach addresses outside '
    + 'the cluster via their host.'),
  subnet: z.string().refine(isWayOutSubnet, `not a subnet such as 172.20.0.0/16, from /8 to /${WAY_OUT_PREFIX_MAX}`)
    .optional().meta({ defaultText: 'first unused of 172.18.0.0/16, 172.19.0.0/16, …' })
    .describe(`Subnet of the gateway network between the tasks and their host, /8 to /${WAY_OUT_PREFIX_MAX}.`),
}
const egress = section({
  ...wayOut,
  onDemand: yesNo.default(false).describe('Route the gateway subnet on the host only while a task has an egress '
    + 'interface, which pods do not. Always on after `cni install`.'),
  mtu: z.int().min(576).max(65_535).optional().meta({ ...RELOADS, defaultText: "that of the host's default route" })
    .describe("MTU of the tasks' egress interfaces. A network that was created with a lower MTU lowers it for its tasks."),
})
const coalesceAcks = yesNo.default(true)
  .describe('Merge TCP ACKs and FINs that carry no data into an adjacent segment of the same connection.')
const recorderBytes = z.int().min(0).max(RECORDER_OCTETS_MAX).default(0)
  .describe('Memory for the flight recorder, which keeps the headers of recent frames, 128 bytes each. 0 disables it.')
const logMaxBytes = z.int().min(65_536).max(2 ** 40).default(10_485_760).meta(RELOADS)
  .describe("Size at which a task's log is rotated, unless it has log options. One rotated file is kept.")

export const configSchema = z.strictObject({
  node: section({
    name: z.string().regex(/^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$/,
      'a node name is 1 to 63 letters, digits, "_", "." and "-", and starts with a letter or digit')
      .optional().meta({ defaultText: 'the hostname' }).describe('Name of this node in the cluster. A member keeps the name under which it joined.'),
  }),
  underlay: section({
    address: address.optional().meta({ defaultText: 'the address of `underlay.device`' })
      .describe('Address of one of this host\'s interfaces, for traffic to other nodes; behind NAT, the private one. '
        + 'With an IPv6 address, the node uses only IPv6. Set either this or `underlay.device`.'),
    address6: address6.optional().meta({ defaultText: 'as chosen by `init` or `join`' })
      .describe('IPv6 address at which a node with an IPv4 underlay address also serves IPv6-only nodes. `auto` takes '
        + 'a stable address of the underlay interface, and `off` keeps the node on IPv4.'),
    device: z.string().min(1).max(15).optional()
      .meta({ defaultText: 'the interface with `underlay.address`, or that of the default route' })
      .describe('Interface that carries traffic to other nodes.'),
    advertiseAddress: advertised.optional().meta({ defaultText: 'as chosen by `init` or `join`' })
      .describe('Address to which other nodes send VXLAN, like `--data-path-addr`.'),
    port: port.default(4789).describe('UDP port for VXLAN.'),
    ttl: z.int().min(1).max(255).default(64).describe('TTL or hop limit of outer packets.'),
    udpChecksum: yesNo.default(true).describe('Compute the outer UDP checksum. With `false` it is zero, as RFC 7348 '
      + 'allows, and UDP GSO is not used. IPv6 tunnels always have checksums.'),
    dscp: z.enum(['zero', 'inherit']).default('inherit')
      .describe('Outer DSCP: zero, or copied from the inner packet. ECN is always propagated (RFC 6040).'),
    sourcePorts: z.literal(SOURCE_PORTS, `not one of ${SOURCE_PORTS.join(', ')}`).optional()
      .meta({ defaultText: `${SOURCE_PORTS_PER_WORKER} per packet worker, rounded up, at most ${SENDERS_MAX}` })
      .describe('Number of outer UDP source ports, which let routers spread flows over paths (ECMP). '
        + 'More ports shorten UDP GSO batches. Must be at least `plane.workers`. With `plane.queueing`, bulk flows have '
        + 'further ports, and at the default number the light flows of a worker share one.'),
  }),
  mesh: section({
    advertiseAddress: advertised.optional().meta({ defaultText: 'as chosen by `init` or `join`' })
      .describe('Public address of a node behind 1:1 NAT, like `--advertise-addr`.'),
    listenAddress: withIpv6(text => /^[^:]{1,15}$/.test(text) ? text !== '0.0.0.0' : isAdvertisable(text),
      'must be one address or interface, without a port')
      .optional().meta({ defaultText: 'as chosen by `init` or `join`' })
      .describe('Local address or interface for gossip, like `--listen-addr`.'),
    port: port.default(7946).describe('UDP and TCP port for gossip and joining. Use the same value on all nodes.'),
  }),
  plane: section({
    tcpSegmentation: yesNo.default(true)
      .describe('Exchange TCP with tasks as GSO and GRO packets of up to 64 KiB.'),
    udpSegmentation: yesNo.default(true)
      .describe('Exchange UDP with tasks as GSO and GRO packets. Ignored before Linux 6.2.'),
    udpSegment: yesNo.default(true)
      .describe('Send VXLAN datagrams in UDP GSO batches (`UDP_SEGMENT`), if the kernel supports it.'),
    udpGro: yesNo.default(true).describe('Receive VXLAN datagrams in batches (`UDP_GRO`), if the kernel supports it.'),
    tunnelGso: z.preprocess(value => typeof value === 'boolean' ? value ? 'on' : 'off' : value,
      z.enum(['auto', 'on', 'off'])).default('auto')
      .describe('Let the kernel or the NIC segment bulk TCP for other nodes (Linux 6.17). `auto`: where a probe '
        + 'passes. `on`: also where it is slower, and for static VTEPs without a probe.'),
    uringReads: yesNo.default(true)
      .describe('Read from tasks with io_uring, from the ninth frame of a batch. Ignored before Linux 6.4.'),
    uringWrites: yesNo.default(true)
      .describe('Write to tasks with io_uring, from the third frame of a batch. Ignored before Linux 6.1.'),
    remoteChecksum: yesNo.default(false).describe('Use remote checksum offload between nodes that both enable it. '
      + 'tcpdump on the underlay then reports inner checksums as incorrect.'),
    workers: z.int().min(1).max(WORKERS_MAX).default(1)
      .describe('Number of packet workers: threads that forward frames. Each uses at most one CPU. A flow stays on '
        + 'one worker to keep its order, so more help only with many flows and spare CPUs.'),
    multiQueue: yesNo.default(true)
      .describe("Let all packet workers share each task's TAP device. With `false`, one worker reads each device."),
    flows: z.int().min(1024).max(FLOWS_MAX).default(FLOWS_DEFAULT)
      .describe('Size of the connection tracking table for VIPs, in flows of 64 bytes each.'),
    policyConnections: z.int().min(1024).max(CONNECTIONS_MAX).default(CONNECTIONS_DEFAULT)
      .describe('Size of the connection table for tasks that a network policy selects, in connections of 72 bytes each. '
        + 'It takes memory only once a task on the node is selected.'),
    spinMicros: z.int().min(0).max(1000).default(SPIN_MICROS)
      .meta({ defaultText: `\`${MULTI_CPU_SPIN_MICROS}\`, or \`0\` with one CPU` })
      .describe('Microseconds that an idle packet worker busy-polls before it sleeps, unless it is real-time.'),
    nice: z.int().min(-20).max(19).default(NICE)
      .describe('Nice value of a packet worker while it is not real-time. It counts only against threads in the same '
        + 'cgroup or session, so usually not against tasks; where it does, a flood starves them from about -10. '
        + 'A negative value needs `CAP_SYS_NICE`.'),
    realtimePercent: z.int().min(0).max(REALTIME_PERCENT_MAX).optional()
      .meta({ defaultText: `\`${REALTIME_PERCENT}\`, or \`0\` if \`plane.nice\` is not negative` })
      .describe('Share of a CPU up to which a packet worker is a real-time thread, which preempts tasks. Above it, the '
        + 'worker competes with them. Only half of it applies unless two to seven flows use the tunnel. '
        + '`0` disables real-time scheduling. `tapmesh status` shows what is in effect.'),
    queueing: yesNo.default(true)
      .describe('Queue bulk flows apart from light ones, and keep their queues short with ECN marks or drops.'),
    flowCache: yesNo.default(true)
      .describe('Reuse forwarding decisions for frames that arrive singly, which lowers latency.'),
    coalesceAcks,
    foldSegments: coalesceAcks,
    recorderBytes,
    recorderOctets: recorderBytes,
  }),
  paths: section({
    run: path.default('/run/tapmesh').describe('Directory for the API socket and the PID file.'),
    state: path.default('/var/lib/tapmesh')
      .describe("Directory for persistent state: the node's identity, networks, tasks, logs, volumes and images."),
  }),
  log: section({
    level: z.enum(LOG_LEVELS).default('info').meta(RELOADS).describe('Lowest severity that the daemon logs.'),
    format: z.enum(LOG_FORMATS).default('auto')
      .describe("Format of the daemon's log. `auto` is `pretty` on a terminal and `json` elsewhere."),
  }),
  addresses: section({
    restSeconds: z.number().min(1).max(86_400).default(REST_MS / 1000).describe('Address reuse delay: the time '
      + 'before a released address is allocated again. Use the same value on all managers.'),
  }),
  dns: section({
    ttlSeconds: z.int().min(0).max(86_400).default(TTL_SECONDS).describe('TTL of the cluster names that this node '
      + 'resolves. Lower it for clients that cache the addresses of `tasks.NAME` or of a `dnsrr` service.'),
    forwardShortNames: z.boolean().default(true).describe('Look up a single-label name that the cluster does not have '
      + 'with the search domains, and then on name servers with a private address.'),
  }),
  timers: section({
    failureDetectionMultiplier: z.number().min(1).max(60).default(1).describe('Multiplies the time before an '
      + 'unresponsive node is suspected and declared dead. Raise it for overloaded hosts, and use the same value on '
      + 'all nodes.'),
    restartSeconds: z.number().min(1).max(RESTART_MAX_MS / 1000).default(60).describe('Time allowed for a planned '
      + 'restart of this daemon. Until it has passed, forwarding continues and other nodes do not move its tasks.'),
    reconcileSeconds: z.number().min(0.5).max(3600).default(10)
      .describe('Interval at which the daemon repairs the interfaces and mounts of tasks, and changes to the host that the '
        + 'kernel does not report.'),
    fqdnGraceSeconds: z.number().min(1).max(31_536_000).default(60).describe('Minimum time after the TTL for which an '
      + 'fqdn= rule allows new connections to a resolved address. Raise it for clients that cache addresses longer.'),
    keyRotationGapSeconds: z.number().min(1).max(3600).default(ROTATE_GAP_MS / 1000)
      .describe('Minimum time between two key rotations. Every node must receive a new key within this time.'),
  }),
  egress,
  wayOut: section(wayOut),
  docker: section({
    plugin: path.regex(/\/[\w-]+\.sock$/, 'the file name must consist of letters, digits, "_" and "-", plus ".sock"')
      .optional().describe('Socket on which the daemon serves its Docker network driver, such as '
        + '`/run/docker/plugins/tapmesh.sock`. The driver is named after the socket.'),
    engine: path.default('/run/docker.sock')
      .describe('Socket of the Docker Engine API, from which the daemon reads container names.'),
  }),
  dockerApi: section({
    enabled: yesNo.default(true).describe('Serve the Docker Engine API to clients on the host. Tasks that mount '
      + '`/var/run/docker.sock` are not affected.'),
    socket: path.optional().meta({ defaultText: '`docker.sock` in `paths.run`' })
      .describe('Socket for the Docker Engine API. The daemon never replaces a socket that is in use.'),
  }),
  host: section({
    raiseLimits: yesNo.default(true)
      .describe("Raise the kernel's limits on neighbor entries and inotify when the daemon starts."),
    taskThreadsPercent: z.int().min(1).max(100).default(15)
      .describe("Share of the host's threads that a task without `--limit-pids` may use. 100 sets no limit."),
  }),
  tasks: section({ logMaxBytes, logOctetsMax: logMaxBytes }),
  images: section({
    pruneAbovePercent: z.number().min(0).max(100).default(80).meta(RELOADS).describe('Usage of the file system above '
      + 'which the node removes unused images that it has pulled. 100 turns this off.'),
    keepUnusedSeconds: z.number().min(1).max(31_536_000).default(900).meta(RELOADS)
      .describe('Time after its last pull or use during which an image is not removed automatically.'),
  }),
  metrics: section({
    listen: listenAddress.optional().meta(RELOADS).describe('TCP address on which the daemon serves Prometheus '
      + 'metrics, such as `192.168.56.11:9464`. `:9464` listens on all addresses.'),
  }),
})

export type Setting = Readonly<{ name: string; schema: z.ZodType; reloads: boolean }>

/** Every setting under its current name, such as "underlay.port". */
export const SETTINGS: readonly Setting[] = Object.entries(configSchema.shape)
  .flatMap(([part, schemas]) => Object.entries<z.ZodType>(schemas.unwrap().shape)
    .map(([key, schema]) => ({ name: `${part}.${key}`, schema, reloads: schema.meta()?.reloads === true })))
  .filter(({ name }) => !Object.values(ALIASES).includes(name))
