// Converts the body of Docker's POST /networks/create.
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { labels } from '../../base/schemas.ts'
import { type Bridge, DOCKER_GATEWAY } from '../../cluster/networks/bridge.ts'
import { MTU_OPTION, mtuOptionOf } from '../../cluster/networks/mtu-option.ts'
import type { NetworkSpec } from '../../daemon/network/networks/views.ts'
import { DEFAULT_DENY, encryptedOf, ONE_POOL, poolsOf } from '../values/network-options.ts'
import { isEmpty } from '../options/codecs.ts'
import { networkCreate } from '../schema/schema.ts'
import { check } from '../http/http.ts'
import { decode } from './body.ts'
import { Fields } from '../options/fields.ts'

const VNI_OPTION = 'com.docker.network.driver.overlay.vxlanid_list'
const COMPOSE_LABEL = 'com.docker.compose.project'
/** Ignoring another value of these options would allow traffic that the user meant to block. */
const RESTRICTIONS = [
  ['com.docker.network.bridge.enable_icc', /^(?:true|1)$/i, 'put the containers on separate networks'],
  ['com.docker.network.bridge.enable_ip_masquerade', /^(?:true|1)$/i, 'make the network internal'],
  ['com.docker.network.bridge.host_binding_ipv4', /^0\.0\.0\.0$/, 'specify the host address with each published port'],
] as const

/** An inspection has these fields too. They describe the old network, and ask for nothing. */
const OUTPUTS = ['Id', 'Created', 'Containers', 'Services', 'Peers', 'Vni', 'Mtu', 'Skipped', 'PendingAddresses', 'Lacks',
  'Warnings', 'Exposure', 'Encryption', 'Sealing']

const strings = z.record(z.string(), z.string()).default({})
const NO_CONFIG_NETWORKS = 'configuration-only networks are not supported; specify the subnet on the network itself'
const NO_GATEWAY_BRIDGE = `of a network named ${DOCKER_GATEWAY}, only the MTU applies to egress, until the network is removed; `
  + 'set egress.mtu or egress.subnet in the configuration file of each node instead'

const request = z.object({
  Name: networkCreate.shape.name,
  Driver: z.enum(['', 'bridge', 'overlay'], 'only the "bridge" and "overlay" drivers are supported').optional(),
  Scope: z.enum(['', 'local', 'swarm'], 'must be "local" or "swarm"').optional(),
  Labels: networkCreate.shape.labels,
  Options: labels.default({}),
  Attachable: z.boolean().default(false),
  Internal: z.boolean().default(false),
  Ingress: z.boolean().default(false),
  /** An extension, as in an inspection. */
  ExposeOnAllNodes: z.boolean().default(false),
  EnableIPv4: z.literal(true, 'IPv4 cannot be disabled').optional(),
  EnableIPv6: z.boolean().default(false),
  ConfigOnly: z.literal(false, NO_CONFIG_NETWORKS).optional(),
  ConfigFrom: z.object({ Network: z.literal('', NO_CONFIG_NETWORKS).optional() }).optional(),
  IPAM: z.object({
    Driver: z.enum(['', 'default'], 'only the "default" IPAM driver is supported').optional(),
    Options: strings.refine(isEmpty, 'the "default" IPAM driver has no options'),
    Config: z.array(z.object({
      Subnet: z.string().optional(),
      Gateway: z.string().optional(),
      IPRange: z.string().max(64).optional(),
      AuxiliaryAddresses: labels.default({}),
    })).default([]),
  }).optional(),
})

type Request = z.output<typeof request>

/** @throws UsageError */
export function networkSpecOf(body: unknown, isManager = true): { spec: NetworkSpec; warnings: string[] } {
  const given = decode(request, body)
  const { encrypted: encryption, [DEFAULT_DENY]: denial, [MTU_OPTION]: mtu, [VNI_OPTION]: vni, ...ignored } = given.Options
  const [encrypted, defaultDeny] = [isEnabled('encrypted', encryption), isEnabled(DEFAULT_DENY, denial)]
  const bridge = bridgeOf(given, isManager, given.Ingress || encrypted || defaultDeny || vni !== undefined)
  const pools = poolsOf((given.IPAM?.Config ?? [])
    .map(({ Gateway, Subnet }) => ({ subnet: Subnet || undefined, gateway: Gateway || undefined })))
  if (pools === null) throw new UsageError(`IPAM.Config: ${ONE_POOL}`)
  const ipRange = bridge === undefined ? given.IPAM?.Config?.find(one => one.IPRange)?.IPRange : undefined
  const { driver: _, ...spec } = check(networkCreate, {
    name: given.Name, labels: given.Labels, attachable: given.Attachable || bridge !== undefined, internal: given.Internal,
    ...pools, ...ipRange && { ipRange }, ...given.EnableIPv6 && { ipv6: true },
    ...mtuOf(mtu), vni: numberOf(VNI_OPTION, vni), ...encrypted && { encrypted },
    ...defaultDeny && { defaultDeny }, ...given.Ingress && { ingress: true },
    ...given.ExposeOnAllNodes && { expose: true },
  })
  return { spec: { ...spec, ...bridge && { bridge }, ...!isEmpty(given.Options) && { driverOptions: given.Options } },
    warnings: [...Object.keys(ignored).map(name => `the driver option "${name}" is not supported and is ignored`),
      ...given.Ingress && given.Attachable ? ['the ingress network is never attachable, so that option is ignored'] : [],
      ...given.Name === DOCKER_GATEWAY ? [NO_GATEWAY_BRIDGE] : [], ...unknownFields(body)] }
}

/** Docker's default is "bridge". Clients of 0.1.0 rely on getting an overlay from a manager, but Compose did not work. */
function driverOf({ Driver, Labels, Scope }: Request, isManager: boolean, needsOverlay: boolean): string {
  if (Driver) return Driver
  if (Scope) return Scope === 'local' ? 'bridge' : 'overlay'
  return needsOverlay || (isManager && Labels[COMPOSE_LABEL] === undefined) ? 'overlay' : 'bridge'
}

/** Undefined for an overlay. */
function bridgeOf(given: Request, isManager: boolean, needsOverlay: boolean): Bridge | undefined {
  const driver = driverOf(given, isManager, needsOverlay)
  const scope = driver === 'bridge' ? 'local' : 'swarm'
  if ((given.Scope || scope) !== scope) {
    throw new UsageError(`Scope: the "${driver}" driver has the scope "${scope}"; services need the "overlay" driver`)
  }
  const divided = (given.IPAM?.Config ?? []).filter(one => one.IPRange || !isEmpty(one.AuxiliaryAddresses))
  if (divided.some(({ Subnet }) => !Subnet || Subnet.includes(':'))) {
    throw new UsageError('IPAM.Config: address ranges and auxiliary addresses need an IPv4 subnet; specify one')
  }
  if (driver !== 'bridge' && divided.some(one => !isEmpty(one.AuxiliaryAddresses))) {
    throw new UsageError('IPAM.Config: only a bridge network can have auxiliary addresses; use an address range instead')
  }
  if (driver !== 'bridge') return undefined
  if (needsOverlay) {
    throw new UsageError('Driver: a bridge network cannot be encrypted, default-deny or the ingress network, or have a '
      + 'VXLAN ID; specify --driver overlay')
  }
  for (const [option, allowed, advice] of RESTRICTIONS) {
    const value = given.Options[option]
    if (!value || allowed.test(value)) continue
    if (given.Name === DOCKER_GATEWAY) throw new UsageError(NO_GATEWAY_BRIDGE)
    throw new UsageError(`Options.${option}: is not supported; ${advice} instead`)
  }
  const { AuxiliaryAddresses: reserved = {}, IPRange: ipRange } = divided[0] ?? {}
  return { ...ipRange && { ipRange }, ...!isEmpty(reserved) && { reserved } }
}

function unknownFields(body: unknown): string[] {
  const fields = new Fields(body)
  const ipam = request.shape.IPAM.unwrap().shape
  const read = (one: Fields, shape: object): void => Object.keys(shape).forEach(name => one.any(name))
  // Duplicate names are always refused.
  read(fields, { ...request.shape, CheckDuplicate: true })
  if (fields.has('Id')) for (const name of OUTPUTS) fields.any(name)
  read(fields.child('IPAM'), ipam)
  for (const pool of fields.child('IPAM').children('Config')) read(pool, ipam.Config.unwrap().element.shape)
  return fields.warnings()
}

function isEnabled(option: string, text: string | undefined): boolean {
  // Stack files, such as that of Docker's AtSea sample, also have YAML's "yes".
  const value = text === undefined ? false : encryptedOf(text.replace(/^(?:yes|on)$/i, 'true'))
  if (value === null) throw new UsageError(`Options.${option}: must be "", "true" or "false"`)
  return value
}

function mtuOf(text = '0'): object {
  const fields = mtuOptionOf(text)
  if (fields === null) throw new UsageError(`Options.${MTU_OPTION}: must be one whole number`)
  return fields
}

function numberOf(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  if (/^\d{1,9}$/.test(text)) return Number(text)
  throw new UsageError(`Options.${option}: must be one whole number`)
}
