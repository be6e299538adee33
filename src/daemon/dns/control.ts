// Names as people see them: why a name is answered as it is, and which names there are.
import dnsPacket, { type Answer } from 'dns-packet'
import { UsageError } from '../../base/errors.ts'
import { tryIpv4 } from '../../base/text.ts'
import {
  MESSAGE_OCTETS_MAX, type Query, rcodeText, readQuery,
} from '../../cluster/dns/message.ts'
import { lookUp, type NetworkNames } from '../../cluster/dns/names.ts'
import type { Tasks } from '../tasks/tasks.ts'
import type { NamedTask } from './directory.ts'
import type { DnsServers } from './servers.ts'
import type { DnsControl, DnsNameView, DnsWhySpec, DnsWhyView } from './views.ts'

/** No answer is cut: people see all of it. */
const WAY = { isTcp: false, limitOctets: MESSAGE_OCTETS_MAX }

export function makeDnsControl(dns: DnsServers, tasks: Tasks): DnsControl {
  const networksOf = (which: string | undefined): readonly NetworkNames[] => which === undefined
    ? dns.directory.networks() : dns.directory.askerOf(tasks.find(which)).networks
  return {
    why: async spec => {
      const networks = networksOf(spec.task)
      const task = { endpoints: networks.map(({ id }) => ({ network: id })),
        service: spec.task === undefined ? null : tasks.find(spec.task).service }
      return why(dns, spec, task, networks.map(({ name }) => name))
    },
    names: which => networksOf(which).flatMap(namesIn),
  }
}

async function why(dns: DnsServers, spec: DnsWhySpec, task: NamedTask, networks: string[],
): Promise<DnsWhyView> {
  const isAddress = tryIpv4(spec.name) >= 0
  const name = isAddress ? `${spec.name.split('.').reverse().join('.')}.in-addr.arpa` : spec.name
  const type = spec.type ?? (isAddress ? 'PTR' : 'A')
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

function namesIn(network: NetworkNames): DnsNameView[] {
  const rows = [
    ...[...network.services].map(([name, services]): [string, DnsNameView['kind']] =>
      [name, services.some(one => one.name.toLowerCase() === name) ? 'service' : 'alias']),
    // The beginnings of ids are left out: `tapmesh ps` has them.
    ...[...new Set([...[...network.tasks.values()].flat().map(task => task.name.toLowerCase()),
      ...network.hosts.keys()])]
      .filter(name => !network.services.has(name))
      .map((name): [string, DnsNameView['kind']] => [name, 'task']),
  ]
  return rows.sort(([a], [b]) => a < b ? -1 : 1).map(([name, kind]) => ({
    network: network.name, name, kind, addresses: [...lookUp(network, name)?.addresses ?? []],
  }))
}
