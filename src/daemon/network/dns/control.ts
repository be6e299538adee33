// Names as people see them: why a name is answered as it is, and which names there are.
import dnsPacket, { type Answer } from 'dns-packet'
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { IpAddress } from '../../../base/ip.ts'
import {
  MESSAGE_OCTETS_MAX, type Query, rcodeText, readQuery,
} from '../../../cluster/dns/message.ts'
import { addresses6Of, lookUp, namesIn, type NetworkNames, servicesCalled } from '../../../cluster/dns/names.ts'
import { reverseName } from '../../../cluster/dns/reverse.ts'
import type { NamedTask } from './directory.ts'
import type { DnsServers } from './servers.ts'
import type { DnsControl, DnsNameView, DnsWhySpec, DnsWhyView } from './views.ts'

/** No answer is cut: people see all of it. */
const WAY = { isTcp: false, limitOctets: MESSAGE_OCTETS_MAX }

type Tasks = { find(which: string): NamedTask & { hostNetwork?: boolean | undefined } }

/** @param dnsNameOf the full name of the task that a word refers to, on any node */
export function makeDnsControl(dns: DnsServers, tasks: Tasks, dnsNameOf: (word: string) => string | undefined,
): DnsControl {
  const served = (which: string): NamedTask => {
    const task = tasks.find(which)
    if (task.hostNetwork !== true) return task
    throw new ConflictError(`task "${which}" is on the host network, so tapmesh does not resolve names for it; see its `
      + `name servers with \`tapmesh exec ${which} cat /etc/resolv.conf\``, { task: which })
  }
  const networksOf = (which: string | undefined): readonly NetworkNames[] => which === undefined
    ? dns.directory.networks() : dns.directory.askerOf(served(which)).networks
  return {
    why: async spec => {
      const networks = networksOf(spec.task)
      const asking = spec.task === undefined ? undefined : tasks.find(spec.task)
      const task = { ...asking, endpoints: networks.map(({ id }) =>
        asking?.endpoints.find(({ network }) => network === id) ?? { network: id }) }
      const view = await why(dns, spec, task, networks.map(({ name }) => name))
      const dnsName = view.rcode !== 'NOERROR' ? dnsNameOf(spec.name) : undefined
      return dnsName === undefined || dnsName === spec.name ? view : { ...view, steps: [...view.steps,
        `commands accept "${spec.name}" for a task, but its DNS name is ${dnsName}`] }
    },
    names: which => networksOf(which).flatMap(nameViews),
  }
}

async function why(dns: DnsServers, spec: DnsWhySpec, task: NamedTask, networks: string[],
): Promise<DnsWhyView> {
  const address = IpAddress.tryParse(spec.name)
  const name = address === null ? spec.name : reverseName(address)
  const type = spec.type ?? (address === null ? 'A' : 'PTR')
  const steps: string[] = []
  const beganMs = performance.now()
  const reply = await dns.namesFor(task).reply(queryOf(name, type), WAY, step => steps.push(step))
  const tookMs = performance.now() - beganMs
  const { answers = [] } = dnsPacket.decode(reply)
  const rcode = rcodeText(reply.readUInt8(3) & 0xf)
  return {
    name, type, task: spec.task ?? null, networks, steps, rcode, tookMs,
    answers: answers.map(answer => ({
      type: answer.type, data: dataText(answer),
      ttlSeconds: 'ttl' in answer ? answer.ttl ?? 0 : 0,
    })),
  }
}

function queryOf(name: string, type: NonNullable<DnsWhySpec['type']>): Query {
  const octets = dnsPacket.encode({ id: 0, flags: dnsPacket.RECURSION_DESIRED,
    questions: [{ name, type: type as 'A' }] })
  const reading = readQuery(octets)
  if (reading.kind === 'query') return reading.query
  throw new UsageError(
    `invalid DNS name "${name}": each label must be 1 to 63 bytes, and the whole name at most 253`, { name })
}

function dataText(answer: Answer): string {
  if (!('data' in answer)) return ''
  const { data } = answer
  if (typeof data === 'string') return data
  if (answer.type === 'SRV') return `${answer.data.target} port ${answer.data.port}`
  return Buffer.isBuffer(data) ? data.toString('hex') : Array.isArray(data)
    ? data.map(String).join(' ') : JSON.stringify(data)
}

function nameViews(network: NetworkNames): DnsNameView[] {
  return namesIn(network).map(name => {
    const services = servicesCalled(network, name)
    const kind = services.length === 0 ? 'task'
      : services.some(one => one.name.toLowerCase() === name) ? 'service' : 'alias'
    const found = lookUp(network, name)
    return { network: network.name, name, kind, addresses: [...found?.addresses ?? []],
      ...network.subnets.subnet6 !== undefined && { addresses6: found === null ? [] : addresses6Of(network, found) } }
  })
}
