// Checks --advertise-addr, --listen-addr and --data-path-addr against this host and its configuration.
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { isAddress } from '../../../base/ip.ts'
import { type AddressedDevice, deviceOfAddress } from '../../../kernel/netlink/device.ts'
import { isAdvertisable } from '../../common/config-schema.ts'
import type { ClusterHost } from './host.ts'
import type { AddressSpec } from './views.ts'

/** Docker's default for --listen-addr. */
export const ANY_ADDRESS = '0.0.0.0'

/** `local` is null for an address that is on no interface. */
export type Named = Readonly<{ text: string; local: AddressedDevice | null; isSetting: boolean }>
export type AddressOptions = Readonly<Record<keyof AddressSpec, Named | undefined> & { isAnyAddress: boolean }>

/** The settings are the defaults of the options. @throws UsageError, ConflictError */
export async function readAddressOptions({ config, devices }: Pick<ClusterHost, 'config' | 'devices'>,
  spec: AddressSpec): Promise<AddressOptions> {
  const { mesh, underlay } = config
  const read = async (option: string, given: string | undefined, setting: string, configured: string | undefined,
  ): Promise<Named | undefined> => {
    const text = given ?? configured
    if (text === undefined) return undefined
    if (configured !== undefined && text !== configured) {
      throw new ConflictError(`cannot use ${option} ${text}: the configuration file sets ${setting} to ${configured}; `
        + 'omit the option, or change the setting and restart the daemon', { wanted: text })
    }
    const all = await devices()
    const local = isAddress(text) ? deviceOfAddress(all, text) : all.find(({ device }) => device === text) ?? null
    const mustBeLocal = option === '--listen-addr'
    if (local !== null || (!mustBeLocal && isAdvertisable(text))) {
      return { text, local, isSetting: configured !== undefined }
    }
    throw new UsageError(`invalid ${given === undefined ? setting : option} ${text}: must be an IPv4 address of `
      + `this host${mustBeLocal ? '' : ' or of its 1:1 NAT'}, or an interface that has one; check \`ip -br address\``,
    { wanted: text })
  }
  const listenText = withoutPort('--listen-addr', spec.listen, mesh.port)
  const isAnyAddress = listenText === ANY_ADDRESS
  const advertise = await read('--advertise-addr', withoutPort('--advertise-addr', spec.advertise, mesh.port),
    'mesh.advertiseAddress', mesh.advertiseAddress)
  const listen = await read('--listen-addr', isAnyAddress ? undefined : listenText,
    'mesh.listenAddress', mesh.listenAddress)
  if (/:\d+$/.test(spec.dataPath ?? '')) {
    throw new UsageError(`invalid --data-path-addr ${spec.dataPath}: it takes no port; set underlay.port instead`)
  }
  const dataPath = await read('--data-path-addr', spec.dataPath, 'underlay.advertiseAddress', underlay.advertiseAddress)
  if (advertise?.local && listen?.local && advertise.local.address !== listen.local.address) {
    throw new UsageError(`cannot advertise ${advertise.local.address} and listen on ${listen.local.address}: both are `
      + 'addresses of this host, so nothing would listen at the advertised one; use the same address for both')
  }
  return { advertise, listen, dataPath, isAnyAddress }
}

function withoutPort(option: string, text: string | undefined, meshPort: number): string | undefined {
  const [, host = text, port] = /^([^:]*):(\d+)$/.exec(text ?? '') ?? []
  if (port === undefined || Number(port) === meshPort) return host === '' ? ANY_ADDRESS : host
  throw new UsageError(`invalid ${option} ${text}: the gossip port is ${meshPort}; omit the port, `
    + 'or change mesh.port on all nodes', { wanted: text })
}
