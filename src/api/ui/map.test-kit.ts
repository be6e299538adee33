// Made-up flows for the service map.
import type { ClusterFlowView, FlowEndView } from '../client.ts'

const AT = '2026-01-02T03:04:05.000Z'
const STACKS = ['shop', 'billing', 'search', 'accounts', 'media', 'shipping', 'analytics', 'support', 'mail',
  'platform']
const TIERS = [['gateway', 'web'], ['api', 'auth', 'worker', 'scheduler'], ['postgres', 'redis', 'queue', 'storage']]
const PORTS: Readonly<Record<string, number>> = { postgres: 5432, redis: 6379, queue: 5672, storage: 9000 }

/** "shop_web" is a service of a stack; other kinds are written as "task:a", "pod:prod/web" or "outside:*". */
export function makeEnd(text: string): FlowEndView {
  const [, kind = 'service', name = ''] = /^(?:(task|pod|node|outside):)?(.*)$/.exec(text)!
  const [namespace = null, pod = null] = kind === 'pod' ? name.split('/') : []
  return { kind: kind as FlowEndView['kind'], name, service: kind === 'service' ? name : null,
    stack: kind === 'service' && name.includes('_') ? name.split('_')[0]! : null, task: kind === 'task' ? name : null,
    pod, namespace, node: null, address: null, dnsName: null }
}

export function makeFlow(from: string, to: string, port: number | null,
  more: Partial<ClusterFlowView> = {}): ClusterFlowView {
  return { id: [from, to, port, more.verdict].join(), source: makeEnd(from), destination: makeEnd(to), network: 'mynet',
    protocol: 'tcp', port, publishedPort: null, verdict: 'answered', hasNoBackend: false, isAudited: false,
    direction: null, policies: [], count: 10, ratePerSecond: 1, firstSeen: AT, lastSeen: AT,
    latest: { source: { task: null, node: 'node1', address: '10.0.1.2' },
      destination: { task: null, node: 'node2', address: '10.0.1.3' } }, ...more }
}

/** 100 services in 10 stacks, and 300 edges: 200 inside stacks, 94 between them, and 6 across the cluster's border. */
export function makeLargeMap(): { services: string[]; flows: ClusterFlowView[] } {
  let seed = 7
  const pick = <T>(all: readonly T[]): T => all[(seed = seed * 48_271 % 0x7fffffff) % all.length]!
  const flows = new Map<string, ClusterFlowView>()
  const add = (from: string, to: string, port: number, more: Partial<ClusterFlowView> = {}): void =>
    void flows.set(`${from} ${to}`, makeFlow(from, to, port, { ratePerSecond: pick([0.2, 1, 3.4, 12, 140]), ...more }))
  const connect = (a: string, b: string): void => {
    const tier = pick([0, 1, 1])
    const to = pick(TIERS[tier + 1]!)
    add(`${a}_${pick(TIERS[tier]!)}`, `${b}_${to}`, PORTS[to] ?? 8080)
  }
  for (const [n, stack] of STACKS.entries()) while (flows.size < 20 * (n + 1)) connect(stack, stack)
  for (const [n, stack] of STACKS.slice(0, 3).entries())
    add('outside:*', `${stack}_gateway`, 80, { publishedPort: 8443 + n })
  add('billing_worker', 'outside:pay.example.com', 443, { network: null })
  add('media_storage', 'outside:s3.example.com', 443, { network: null })
  add('mail_worker', 'outside:203.0.113.25', 25, { network: null, verdict: 'unanswered' })
  add('support_web', 'billing_postgres', 5432, { verdict: 'denied', direction: 'ingress', policies: ['billing_db'] })
  add('shop_api', 'search_api', 9200, { verdict: 'refused' })
  while (flows.size < 300) {
    const from = pick(STACKS)
    connect(from, pick(STACKS.filter(other => other !== from)))
  }
  return { services: STACKS.flatMap(stack => TIERS.flat().map(name => `${stack}_${name}`)), flows: [...flows.values()] }
}
