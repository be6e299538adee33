// Converts the body of Docker's POST /networks/create.
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { labels } from '../../base/schemas.ts'
import { INGRESS_NETWORK } from '../../cluster/networks/subnets.ts'
import type { NetworkSpec } from '../../daemon/network/networks/views.ts'
import { DEFAULT_DENY, encryptedOf, ONE_POOL, poolsOf } from '../cli/network/options.ts'
import { isEmpty } from '../options/codecs.ts'
import { networkCreate } from '../schema/schema.ts'
import { check } from '../server/http.ts'
import { decode } from './body.ts'

const MTU_OPTION = 'com.docker.network.driver.mtu'
const VNI_OPTION = 'com.docker.network.driver.overlay.vxlanid_list'

const strings = z.record(z.string(), z.string()).default({})
const NO_CONFIG_NETWORKS = 'configuration-only networks are not supported; specify the subnet on the network itself'

const request = z.object({
  Name: networkCreate.shape.name,
  Driver: z.enum(['', 'overlay'], 'only the "overlay" driver is supported; specify --driver overlay').optional(),
  Scope: z.enum(['', 'swarm'], 'an overlay network has the scope "swarm"').optional(),
  Labels: networkCreate.shape.labels,
  Options: labels.default({}),
  Attachable: z.boolean().default(false),
  Internal: z.boolean().default(false),
  Ingress: z.boolean().default(false),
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
      IPRange: z.literal('', 'address ranges are not supported; use a smaller subnet').optional(),
      AuxiliaryAddresses: strings.refine(isEmpty, 'auxiliary addresses are not supported'),
    })).default([]),
  }).optional(),
})

/** @throws UsageError */
export function networkSpecOf(body: unknown): { spec: NetworkSpec; warnings: string[] } {
  const given = decode(request, body)
  const { encrypted: encryption, [DEFAULT_DENY]: denial, [MTU_OPTION]: mtu, [VNI_OPTION]: vni, ...ignored } = given.Options
  const [encrypted, defaultDeny] = [isEnabled('encrypted', encryption), isEnabled(DEFAULT_DENY, denial)]
  if (given.Ingress && !(given.Name === INGRESS_NETWORK && encrypted)) {
    throw new UsageError('Ingress: tapmesh creates the ingress network with the first published port; to create it '
      + `yourself, name it "${INGRESS_NETWORK}" and specify --opt encrypted`)
  }
  const pools = poolsOf((given.IPAM?.Config ?? [])
    .map(({ Gateway, Subnet }) => ({ subnet: Subnet || undefined, gateway: Gateway || undefined })))
  if (pools === null) throw new UsageError(`IPAM.Config: ${ONE_POOL}`)
  const { driver: _, ...spec } = check(networkCreate, {
    name: given.Name, labels: given.Labels, attachable: given.Attachable, internal: given.Internal,
    ...pools, ...given.EnableIPv6 && { ipv6: true },
    mtu: numberOf(MTU_OPTION, mtu), vni: numberOf(VNI_OPTION, vni), ...encrypted && { encrypted },
    ...defaultDeny && { defaultDeny },
  })
  return { spec: { ...spec, ...!isEmpty(given.Options) && { driverOptions: given.Options } },
    warnings: Object.keys(ignored).map(name => `the driver option "${name}" is not supported and is ignored`) }
}

function isEnabled(option: string, text: string | undefined): boolean {
  // Stack files, such as that of Docker's AtSea sample, also have YAML's "yes".
  const value = text === undefined ? false : encryptedOf(text.replace(/^(?:yes|on)$/i, 'true'))
  if (value === null) throw new UsageError(`Options.${option}: must be "", "true" or "false"`)
  return value
}

function numberOf(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  if (/^\d{1,9}$/.test(text)) return Number(text)
  throw new UsageError(`Options.${option}: must be one whole number`)
}
