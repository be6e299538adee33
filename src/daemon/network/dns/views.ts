// What is shown of names, and what can be asked about them.
import { z } from 'zod'

type DnsType =
  'A' | 'AAAA' | 'ANY' | 'CNAME' | 'MX' | 'NS' | 'PTR' | 'SOA' | 'SRV' | 'TXT'

export type DnsWhySpec = {
  /** A name, or an IP address to ask whose it is. */
  name: string
  type?: DnsType | undefined
  /** As this task hears it; absent: as a task on all networks would. */
  task?: string | undefined
}

export const whyShape = z.strictObject({
  name: z.string(),
  type: z.string(),
  task: z.string().nullable(),
  networks: z.array(z.string()).describe('Names of the networks searched, in order'),
  steps: z.array(z.string()).describe('Resolution steps, in order'),
  rcode: z.string().describe('"NOERROR", "NXDOMAIN", …'),
  answers: z.array(z.strictObject({
    type: z.string(), data: z.string(), ttlSeconds: z.number(),
  })),
  tookMs: z.number(),
}).meta({ id: 'NameWhy' })
export interface DnsWhyView extends z.output<typeof whyShape> {}

export const nameShape = z.strictObject({
  network: z.string(),
  name: z.string(),
  kind: z.enum(['service', 'alias', 'task']),
  addresses: z.array(z.string()),
  addresses6: z.array(z.string()).optional().describe('AAAA records; absent in an IPv4-only network'),
}).meta({ id: 'Name' })
export interface DnsNameView extends z.output<typeof nameShape> {}

export interface DnsControl {
  /** Ask as a task would, the host's name servers too, and tell how the answer comes about. */
  why(spec: DnsWhySpec): Promise<DnsWhyView>
  /** All names that this node knows, or those that a task can ask for. */
  names(task: string | undefined): DnsNameView[]
}
