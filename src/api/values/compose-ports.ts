// An entry of "ports" in a stack file -> the long form, one per port.
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { canonicalIp } from '../../base/ip.ts'
import { PORT_FAMILIES } from '../../cluster/services/spec/modes.ts'
import { ALLOW_EXPECTED, allowedCidr } from '../../cluster/services/spec/port-allow.ts'
import { hostIpProblem } from '../../cluster/services/spec/port-claims.ts'
import { portsOf } from './ports.ts'
import { int, object, parsedBy, text } from './compose.ts'

const longPort = object({
  target: int, published: int.optional(), protocol: z.string().toLowerCase().optional(), mode: z.string().optional(),
  family: z.enum(PORT_FAMILIES, 'must be "ipv4", "ipv6" or "both"').optional(),
  allow: z.union([z.string().transform(cidr => [cidr]), z.array(z.string())], 'must be a CIDR or a list of CIDRs')
    .refine(cidrs => cidrs.length > 0, 'must not be empty; omit it to accept all clients').optional(),
  source: z.enum(['node', 'preserve'], 'must be "node" or "preserve"').optional(),
  host_ip: z.string().optional(), name: z.string().optional(), app_protocol: z.string().optional(),
})
export type StackPort = z.output<typeof longPort>

export const ports = z.union([text, longPort], 'must be PUBLISHED:TARGET or a mapping with "target"')
  .transform(parsedBy(entry => (typeof entry === 'string' ? shortPorts(entry) : [entry]).map(normalPort)))

/** "[IP:][PUBLISHED:]TARGET[/PROTOCOL]". Either port may be a range. */
function shortPorts(entry: string): StackPort[] {
  const [, address, rest = entry] = /^(\d+\.\d+\.\d+\.\d+|\[[^\]]*\]):(.*)$/s.exec(entry) ?? []
  const words = rest.replace(address === undefined ? /^0:/ : /^0?:/, '').replace(/\/\w+$/, name => name.toLowerCase())
  const [, range, single] = /^(\d+-\d+):(\d+(?:\/\w+)?)$/.exec(words) ?? []
  try {
    // As in Docker, every port of a published range leads to a single target.
    const all = range === undefined ? portsOf(words)
      : portsOf(range).map(({ target }) => ({ ...portsOf(single!)[0]!, published: target }))
    return all.map(({ allow, family, hostIp = address, mode, protocol, published, source, target }) =>
      ({ mode, host_ip: hostIp, target, published, protocol, ...source && { source }, ...family && { family },
        ...allow && { allow } }))
  } catch (error) {
    throw error instanceof UsageError ? new UsageError(error.message.replace(/^--publish "[^"]*"/, () => `"${entry}"`))
      : error
  }
}

/** Port 0 means that one is chosen, which is the default. */
function normalPort({ host_ip: address, published = 0, ...port }: StackPort): StackPort {
  const host = address?.replace(/^\[(.*)\]$/, '$1')
  const problem = host === undefined ? null : hostIpProblem(host)
  if (problem !== null) throw new UsageError(`invalid host address "${address}": ${problem}`)
  const invalid = port.allow?.find(cidr => allowedCidr(cidr) === null)
  if (invalid !== undefined) throw new UsageError(`invalid allow "${invalid}"; ${ALLOW_EXPECTED}`)
  return { ...port, ...host && { host_ip: canonicalIp(host) }, ...published === 0 ? {} : { published } }
}
