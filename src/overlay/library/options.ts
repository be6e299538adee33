// Validates the arguments of the library's calls. JavaScript callers have no type checker, so everything is checked.
import { hostname } from 'node:os'
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { isAddress, parseAddress, type Prefix, tryAddress, tryPrefix } from '../../base/ip.ts'
import { name, oneOf, whole } from '../../base/schemas.ts'
import { similarName } from '../../base/similar-name.ts'
import type { MeshAddress } from '../../cluster/mesh/address.ts'
import { SCHEDULERS } from '../../path/fib/rows.ts'
import { VXLAN_PORT } from '../../wire/vxlan.ts'
import type { OverlayOptions } from './types.ts'

const KEY_BYTES = 32
/** RFC 791 section 3.1. */
export const MTU_MIN_BYTES = 576
/** Of one VIP on one host. Their addresses must fit into one gossiped row. */
export const VIP_BACKENDS_MAX = 128
/** Each gets a copy of every broadcast. */
const STATIC_PEERS_MAX = 64
/** PID_MAX_LIMIT of linux/threads.h. */
const PID_MAX = 4_194_304
const PREFIX_LENGTH = { min: 8, max: 29 }
/** Addresses that a host cannot use for unicast: RFC 6890. */
const RESERVED = ['0.0.0.0/8', '127.0.0.0/8', '224.0.0.0/3'].map(text => tryPrefix(text)!)

const text = (rule: string, holds: (value: string) => boolean) => z.string(rule).refine(holds, rule)
const ipv4 = text('must be an IPv4 address without a prefix length, such as 10.9.0.2', isAddress)
const port = whole(1, 65_535)
const object = <Shape extends z.ZodRawShape>(shape: Shape) => z.strictObject(shape, 'must be an object')
export const scheduler = oneOf(...SCHEDULERS)
export const namespaceName = text('must be 1 to 255 letters, digits, "_", "." or "-", not starting with "." or "-"',
  value => /^\w[\w.-]{0,254}$/.test(value))

export const OPEN_OPTIONS = object({
  address: ipv4,
  subnet: text(
    `must be a unicast IPv4 subnet from /${PREFIX_LENGTH.min} to /${PREFIX_LENGTH.max} without host bits, `
      + 'such as 10.9.0.0/16',
    isSubnet,
  ).transform(value => tryPrefix(value)!),
  key: z.custom<Uint8Array>(value => value instanceof Uint8Array && value.length === KEY_BYTES,
    `must be a Uint8Array of ${KEY_BYTES} bytes; create one with \`head -c ${KEY_BYTES} /dev/urandom\``)
    .transform(key => Uint8Array.from(key)),
  name: name.prefault(hostname),
  vni: whole(1, 2 ** 24 - 1).default(4097),
  vxlanPort: port.default(VXLAN_PORT),
  gossipPort: port.default(7946),
  mtu: whole(MTU_MIN_BYTES, 65_535).optional(),
  failureDetectionMultiplier: z.number('must be a number from 1 to 60').min(1).max(60).default(1),
  staticPeers: z.array(ipv4, 'must be an array of IPv4 addresses')
    .max(STATIC_PEERS_MAX, `must have at most ${STATIC_PEERS_MAX} addresses`).default([]),
  onLog: z.custom<NonNullable<OverlayOptions['onLog']>>(value => typeof value === 'function', 'must be a function')
    .optional(),
})
const timeoutMs = whole(1, 2 ** 31 - 1)
export const WAIT_OPTIONS = object({ timeoutMs: timeoutMs.default(15_000) })
export const DRAIN_OPTIONS = object({ timeoutMs: timeoutMs.default(30_000) })
export const ENDPOINT_FILTER = object({ address: ipv4.optional(), host: name.optional(),
  namespace: namespaceName.optional() })
  .refine(filter => Object.values(filter).some(value => value !== undefined),
    'must include "address", "host" or "namespace"')
export const ATTACH_OPTIONS = object({
  address: ipv4.optional(),
  pid: whole(1, PID_MAX).optional(),
  path: text('must be an absolute path, such as /proc/1234/ns/net',
    value => value.startsWith('/') && !value.includes('\0')).optional(),
  existing: z.boolean('must be true or false').default(false),
  interface: text('must be 1 to 15 letters, digits, "_", "." or "-", not starting with "." or "-"',
    value => /^\w[\w.-]{0,14}$/.test(value))
    .refine(value => !['lo', 'all', 'default'].includes(value), 'must not be lo, all or default, which Linux reserves')
    .default('eth0'),
}).refine(({ existing, path, pid }) => [existing, path, pid].filter(Boolean).length <= 1,
  'must include only one of "existing", "pid" and "path"')
export const VIP_OPTIONS = object({
  backends: z.array(namespaceName, 'must be an array of attached namespaces')
    .max(VIP_BACKENDS_MAX, `must have at most ${VIP_BACKENDS_MAX} namespaces`),
  scheduler: scheduler.default('rr'),
})

export type Settings = z.output<typeof OPEN_OPTIONS>

/** The message never contains a value, because that could be the key. @throws UsageError */
export function parseOptions<Schema extends z.ZodObject>(call: string, schema: Schema,
  options: unknown): z.output<Schema> {
  const { data, error } = schema.safeParse(options)
  if (error === undefined) return data
  const unknown = error.issues.find(issue => issue.code === 'unrecognized_keys')?.keys[0]
  if (unknown !== undefined) {
    const known = Object.keys(schema.shape)
    const similar = similarName(unknown, known)
    const advice = similar === undefined ? `the options are ${known.join(', ')}` : `did you mean "${similar}"?`
    throw new UsageError(`${call}: unknown option "${unknown}"; ${advice}`, { option: unknown })
  }
  const { message, path } = error.issues[0]!
  if (path.length === 0) throw new UsageError(`${call}: the options ${message}`)
  throw new UsageError(`${call}: invalid option "${path.join('.')}": ${message}`, { option: String(path[0]) })
}

/** @throws UsageError */
export function checkNamespaceName(namespace: string): void {
  const { error } = namespaceName.safeParse(namespace)
  if (error === undefined) return
  const isProcessOrPath = typeof namespace === 'number' || String(namespace).startsWith('/')
  const advice = isProcessOrPath ? '; choose a name, and attach it with the option "pid" or "path"' : ''
  throw new UsageError(`invalid namespace "${namespace}": ${error.issues[0]!.message}${advice}`)
}

/** @throws UsageError */
export function parseSeeds(seeds: readonly string[], defaultPort: number): MeshAddress[] {
  if (!Array.isArray(seeds) || seeds.some(seed => typeof seed !== 'string')) {
    throw new UsageError('join: the seeds must be an array of addresses, such as ["192.168.56.11"]')
  }
  return seeds.map(seed => {
    const [, host = '', port = defaultPort] = /^([^:]*)(?::(\d+))?$/.exec(seed) ?? []
    if (isAddress(host) && Number(port) >= 1 && Number(port) <= 65_535) return { host, port: Number(port) }
    throw new UsageError(
      `invalid seed "${seed}": expected an IPv4 address with an optional port, such as 192.168.56.11:${defaultPort}`,
    )
  })
}

/** A backend that is balanced to itself sees this address as its client. */
export function gatewayOf(subnet: Prefix): string {
  return String(subnet.first.plus(1))
}

/** Whether an endpoint or a VIP can have this address. */
export function isAssignable(subnet: Prefix, text: string): boolean {
  const address = tryAddress(text)
  return address !== null && String(address) === text && subnet.hasHost(address) && text !== gatewayOf(subnet)
}

/** @throws UsageError */
export function checkAssignable(subnet: Prefix, address: string): void {
  if (typeof address === 'string' && isAssignable(subnet, address)) return
  throw new UsageError(
    `invalid address "${address}": subnet ${subnet} cannot assign it; `
      + `use one from ${subnet.first.plus(2)} to ${subnet.last.plus(-1)}`,
  )
}

/** @throws UsageError */
export function parseSettings(options: OverlayOptions): Settings {
  const settings = parseOptions('openOverlay', OPEN_OPTIONS, options)
  const { address, gossipPort, subnet, vxlanPort } = settings
  if (subnet.contains(parseAddress(address))) {
    throw new UsageError(`openOverlay: subnet ${subnet} contains the host's address ${address}; use another subnet`)
  }
  const unusable = settings.staticPeers.find(peer =>
    peer === address || [subnet, ...RESERVED].some(range => range.contains(parseAddress(peer)))
  )
  if (unusable !== undefined) {
    throw new UsageError(
      `openOverlay: invalid static peer ${unusable}; use the unicast address of another machine, outside ${subnet}`,
    )
  }
  if (gossipPort === vxlanPort) {
    throw new UsageError(`openOverlay: gossipPort and vxlanPort are both ${vxlanPort}; use two different ports`)
  }
  return settings
}

function isSubnet(value: string): boolean {
  const subnet = tryPrefix(value)
  if (subnet === null || !subnet.address.equals(subnet.first)) return false
  if (subnet.length < PREFIX_LENGTH.min || subnet.length > PREFIX_LENGTH.max) return false
  return !RESERVED.some(range => range.overlaps(subnet))
}
