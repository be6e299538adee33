// Checks --advertise-addr, --listen-addr and --data-path-addr against this host and its configuration.
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { canonicalIp, familyOf, ipv6Problem, isIp, parseHostPort } from '../../../base/ip.ts'
import { type AddressedDevice, deviceOfAddress } from '../../../kernel/netlink/device.ts'
import { isAdvertisable } from '../../common/config-schema.ts'
import type { ClusterHost } from './host.ts'
import type { AddressSpec } from './views.ts'

/** Docker's default for --listen-addr. */
export const ANY_ADDRESS = '0.0.0.0'
const ANY_IPV6_ADDRESS = '::'

/** `local` is null for an address that is on no interface. */
export type Named = Readonly<{ text: string; local: AddressedDevice | null; isSetting: boolean }>
export type AddressOptions = Readonly<Record<keyof AddressSpec, Named | undefined> & { anyAddress: string | undefined }>

/** The settings are the defaults of the options. @throws UsageError, ConflictError */
export async function readAddressOptions({ config, devices }: Pick<ClusterHost, 'config' | 'devices'>,
  spec: AddressSpec): Promise<AddressOptions> {
  const { mesh, underlay } = config
  const all = await devices()
  if (/^(?:[^:]*|\[.*\]):\d+$/.test(spec.dataPath ?? '')) {
    throw new UsageError(`invalid --data-path-addr ${spec.dataPath}: it takes no port; set underlay.port instead`)
  }
  const advertiseText = withoutPort('--advertise-addr', spec.advertise, mesh.port)
  const listenText = withoutPort('--listen-addr', spec.listen, mesh.port)
  const dataPathText = withoutPort('--data-path-addr', spec.dataPath, underlay.port)
  const anyAddress = [ANY_ADDRESS, ANY_IPV6_ADDRESS].find(one => one === listenText)
  const literals = [advertiseText ?? mesh.advertiseAddress, anyAddress === undefined ? listenText : undefined,
    mesh.listenAddress, dataPathText ?? underlay.advertiseAddress, underlay.address].filter(text => isIp(text ?? ''))
  // An interface stands for its address in the family of the other options.
  const there = all.filter(({ address }) => literals.length === 0 || familyOf(address) === familyOf(literals[0]!))
  const read = (option: string, given: string | undefined, setting: string, configured: string | undefined,
  ): Named | undefined => {
    const text = given ?? configured
    if (text === undefined) return undefined
    if (configured !== undefined && text !== configured) {
      throw new ConflictError(`cannot use ${option} ${text}: the configuration file sets ${setting} to ${configured}; `
        + 'omit the option, or change the setting and restart the daemon', { wanted: text })
    }
    const local = isIp(text) ? deviceOfAddress(all, text) : there.find(({ device }) => device === text) ?? null
    const mustBeLocal = option === '--listen-addr' || familyOf(text) === 6
    if (local !== null || (!mustBeLocal && isAdvertisable(text))) {
      return { text, local, isSetting: configured !== undefined }
    }
    const expected = familyOf(text) === 6 ? 'an IPv6 address must be on this host, and not temporary, tentative or deprecated'
      : `must be an address of this host${mustBeLocal ? '' : ' or of its 1:1 NAT'}, or an interface that has one`
    throw new UsageError(`invalid ${given === undefined ? setting : option} ${text}: ${expected}; check \`ip address\``,
      { wanted: text })
  }
  const advertise = read('--advertise-addr', advertiseText, 'mesh.advertiseAddress', mesh.advertiseAddress)
  const listen = read('--listen-addr', anyAddress === undefined ? listenText : undefined,
    'mesh.listenAddress', mesh.listenAddress)
  const dataPath = read('--data-path-addr', dataPathText, 'underlay.advertiseAddress', underlay.advertiseAddress)
  if (advertise?.local && listen?.local && advertise.local.address !== listen.local.address) {
    throw new UsageError(`cannot advertise ${advertise.local.address} and listen on ${listen.local.address}: both are `
      + 'addresses of this host, so nothing would listen at the advertised one; use the same address for both')
  }
  return { advertise, listen, dataPath, anyAddress }
}

function withoutPort(option: string, text: string | undefined, meshPort: number): string | undefined {
  if (text === undefined) return undefined
  const problem = ipv6Problem(text)
  if (problem !== null) throw new UsageError(`invalid ${option} ${text}: ${problem}`, { wanted: text })
  const [, plain, digits = meshPort] = /^([^:[\]]*)(?::(\d+))?$/.exec(text) ?? []
  const { host, port } = plain === undefined ? parseHostPort(text, meshPort) : { host: plain, port: Number(digits) }
  if (port === meshPort) return host === '' ? ANY_ADDRESS : canonicalIp(host)
  throw new UsageError(`invalid ${option} ${text}: the gossip port is ${meshPort}; omit the port, `
    + 'or change mesh.port on all nodes', { wanted: text })
}
