// Starts the daemon's two engines, the packet worker and gossip, with the settings that suit a library: they store
// nothing, keep the program's scheduling, and log only to the program's callback.
import { getPriority } from 'node:os'
import { type DestinationStream, pino } from 'pino'
import { systemClock as clock } from '../../base/clock.ts'
import { AbsentError, ConflictError, UsageError } from '../../base/errors.ts'
import { idFromName } from '../../base/ids.ts'
import { LINUX_CAPABILITIES } from '../../base/linux-capabilities.ts'
import type { Log } from '../../base/log.ts'
import { readOrEmpty } from '../../base/read-file.ts'
import type { Change } from '../../cluster/tables/events.ts'
import { NO_OCTETS } from '../../cluster/tables/rows.ts'
import { checkMachine, type TapFeatures } from '../../kernel/device/features.ts'
import { SOURCE_PORTS_PER_WORKER } from '../../kernel/io/port.ts'
import { addressedDevices, deviceOfAddress } from '../../kernel/netlink/device.ts'
import { openRtnetlink } from '../../kernel/netlink/rtnetlink.ts'
import { FLOWS_DEFAULT } from '../../path/conntrack/memory.ts'
import { tunnelOverheadOctets } from '../../wire/sealed.ts'
import { ClusterNode } from '../gossip.ts'
import { Tunnel } from '../workers/tunnel.ts'
import { tunnelConfigOf } from '../workers/tunnel-settings.ts'
import type { UnderlayAddress } from '../workers/underlay.ts'
import { CLAIMS, rowProblem } from './claims.ts'
import { MTU_MIN_BYTES, type Settings } from './options.ts'

const CAPABILITIES = ['CAP_NET_ADMIN', 'CAP_SYS_ADMIN']
/** The smallest table: the library has no network policy. */
const POLICY_CONNECTIONS = 1024
const ignore = (): void => {}

export function makeCallbackLog({ onLog }: Settings): Log {
  const destination: DestinationStream = { write: line => onLog?.(JSON.parse(line)) }
  return pino({ level: onLog === undefined ? 'silent' : 'info', base: null, messageKey: 'message',
    formatters: { level: level => ({ level }) } }, destination)
}

/** @throws AbsentError */
export function checkPrivileges(): void {
  const purpose = 'to create network namespaces and TAP devices'
  if (process.getuid?.() !== 0) throw new AbsentError(`the overlay requires root ${purpose}; run the program with sudo`)
  const effective = BigInt(`0x${/^CapEff:\s*(\w+)/m.exec(readOrEmpty('/proc/thread-self/status'))?.[1] ?? 0}`)
  const missing = CAPABILITIES.filter(name => (effective >> BigInt(LINUX_CAPABILITIES.indexOf(name)) & 1n) === 0n)
  if (missing.length > 0) {
    const names = missing.join(' and ')
    throw new AbsentError(`the overlay requires ${names} ${purpose}; in a container, run it with --privileged`)
  }
  checkMachine()
}

/** @throws UsageError if the address is not this host's */
export async function findUnderlay({ address }: Settings): Promise<UnderlayAddress> {
  const netlink = openRtnetlink()
  const found = deviceOfAddress(await addressedDevices(netlink).finally(() => netlink.close()), address)
  if (found !== null) return { address, device: found.device, mtu: found.mtu }
  throw new UsageError(
    `openOverlay: no interface of this host has the address ${address}; use one from \`ip -4 address\``,
  )
}

/** The MTU of attached interfaces. @throws UsageError if the underlay cannot carry it */
export function overlayMtu({ mtu }: Settings, underlay: UnderlayAddress): number {
  const carried = underlay.mtu - tunnelOverheadOctets()
  if (carried >= (mtu ?? MTU_MIN_BYTES)) return mtu ?? carried
  throw new UsageError(
    `openOverlay: an MTU of ${mtu ?? MTU_MIN_BYTES} does not fit into VXLAN on ${underlay.device}, which carries `
      + `${carried} bytes; ${mtu === undefined ? '' : 'lower the option "mtu", or '}raise that interface's MTU`,
  )
}

export async function openTunnel({ vxlanPort }: Settings, underlay: UnderlayAddress, offload: TapFeatures,
  log: Log): Promise<Tunnel> {
  const config = tunnelConfigOf({
    plane: { workers: 1, multiQueue: false, nice: getPriority(), realtimePercent: 0, spinMicros: 0, flowCache: true,
      flows: FLOWS_DEFAULT, policyConnections: POLICY_CONNECTIONS, foldSegments: true, queueing: true,
      recorderOctets: 0, udpGro: true, udpSegment: true },
    underlay: { port: vxlanPort, sourcePorts: SOURCE_PORTS_PER_WORKER, ttl: 64, dscp: 'inherit', udpChecksum: true },
  })
  return Tunnel.open({ config, offload, uring: { reads: false, writes: false }, clock, directory: null,
    configPath: null, stateDirectory: '', onWarning: log.warn.bind(log) }, underlay)
    .catch(error => Promise.reject(withPortAdvice(error, 'vxlanPort')))
}

export function nodeIdOf({ name }: Settings): string {
  return idFromName('overlay host', name)
}

/** @param onChange called with the rows that have changed, or with none when a member has */
export async function openGossip(settings: Settings, epoch: number, log: Log,
  onChange: (rows: readonly Change[]) => void): Promise<ClusterNode> {
  const { address, failureDetectionMultiplier, gossipPort, key, name, subnet, vni, vxlanPort } = settings
  const gossip = new ClusterNode({
    nodeId: nodeIdOf(settings),
    name,
    address: { host: address, port: gossipPort },
    isAddressAbsent: false,
    // Every message is authenticated with its label, so hosts that disagree about these settings never become peers.
    label: `overlay ${subnet} ${vni} ${vxlanPort}`,
    keys: { primary: key, all: [key] },
    tables: [CLAIMS],
    // Hosts have no feature level, so any of them may run an older release.
    hasOldLimits: () => true,
    check: row => rowProblem(subnet, row),
    prove: () => NO_OCTETS,
    store: { epoch, restored: null, save: ignore, sync: async () => {} },
    acceptsQueries: true,
    recallsLeftSeeds: true,
    failureDetectionMultiplier,
    clock,
    log,
    onRows: onChange,
    onMembers: () => onChange([]),
    onDoubt: () => onChange([]),
    onTls: socket => socket.destroy(),
    onRestarting: ignore,
    onRemoved: ignore,
    onEvent: ignore,
  })
  try {
    await gossip.open([])
    return gossip
  } catch (error) {
    await gossip.close()
    throw withPortAdvice(error, 'gossipPort')
  }
}

/** The engines end their messages with advice about a setting of the daemon. */
function withPortAdvice(error: unknown, option: string): unknown {
  if (!(error instanceof ConflictError)) return error
  const problem = error.message.slice(0, error.message.lastIndexOf(';'))
  return new ConflictError(`${problem}; stop it, or set the option "${option}" on all hosts`, error.facts)
}
