// A small cluster in the web UI's model: two nodes, and the tasks of TRACED.
import { emptyView, type TaskItem, type View } from '../model.ts'

export const node = (address: string) => ({ address, role: 'manager', isReady: true, availability: 'Active', version: '0.1.0' })
const ID = '0'.repeat(25)

export const task = (label: string, address: string, node: string, network = 'mynet'): [string, TaskItem] => {
  const [service, slot] = label.split('.')
  return [`${slot === undefined ? label : `${label}.${ID}`} ${node}`,
    { label, service: slot === undefined ? '' : service!, node, places: [{ network, address }] }]
}

export function layoutView(more: Partial<View> = {}): View {
  const service = (address: string, ports: { published: number; target: number; protocol: string }[]) => ({ vips: [{ network: 'mynet', address }],
    ports, running: 1, wanted: 1, completed: 0, isScalable: true, isGlobal: false,
    image: null, limits: [], reservations: [], constraints: [], faults: [], networks: ['mynet'], update: '', stack: null })
  const plain = { mtu: 1450, isEncrypted: false, options: [], warnings: [] }
  return {
    ...emptyView(),
    nodes: new Map([['node1', node('10.8.0.0')], ['node2', node('10.8.0.1')]]),
    networks: new Map([['mynet', { subnet: '10.0.0.0/8', vni: 4097, ...plain, isIngress: false }],
      ['ingress', { subnet: '172.16.0.0/24', vni: 4096, ...plain, isIngress: true }]]),
    services: new Map([['service1', service('10.9.0.0', [])],
      ['service2', service('10.9.0.1', [{ published: 8080, target: 80, protocol: 'tcp' }])]]),
    tasks: new Map([task('service1.1', '10.10.0.0', 'node1'), task('service2.1', '10.10.0.1', 'node2')]),
    ...more,
  }
}
