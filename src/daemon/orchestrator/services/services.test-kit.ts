// The services of one manager, over tables that are only in memory.
import { pino } from 'pino'
import { ConflictError } from '../../../base/errors.ts'
import { FEATURE_LEVEL } from '../../../cluster/features/level.ts'
import { serviceIdOf, type ServiceTaskRow, TABLE_TASK } from '../../../cluster/services/rows.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { Config } from '../../common/config.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, networkIdOf, TABLE_NETWORK, TABLE_NODE, TABLE_PORTS } from '../../store/records/shapes.ts'
import { Services } from './services.ts'
import type { ServiceInput } from './views.ts'
import { directWrites } from '../../store/records/link.test-kit.ts'

export const NOW = Date.parse('2026-01-02T03:04:05Z')
export const WEB = serviceIdOf('web')
export const INGRESS = networkIdOf('ingress')

/** node1 to node3, networks mynet and other, and what is written on node1. */
export function bench(isManager = true, level = FEATURE_LEVEL) {
  const records = new ClusterRecords()
  const writes: Write[][] = []
  const put = (table: string, key: string, value: object | null, hidden = false) =>
    records.apply({ table, key, hidden, stamp: 1n, writer: 'n1',
      value: value === null ? null : encodeRow({ ...value }) })
  const link = {
    nodeId: 'n1', records, isManager,
    ...directWrites((all: readonly Write[]) => {
      writes.push([...all])
      for (const { table, key, value } of all) {
        records.apply({ table, key, value, hidden: false, stamp: 2n, writer: 'n1' })
      }
    }),
    checkDisk: () => {},
    rpc: { node: () => Promise.reject(new Error('unreachable')) },
    checkManager: (what: string) => {
      if (!isManager) throw new ConflictError(`only managers ${what}`)
    },
  } as unknown as ClusterLink
  for (const n of [1, 2, 3]) putNode(put, n, true, level)
  put(TABLE_PORTS, 'n2/self', { ports: [
    { protocol: 'tcp', port: 25, program: 'smtpd (pid 9)' }] })
  for (const [id, name, net] of [['net1', 'mynet', 1], ['net2', 'other', 2]] as const) {
    put(TABLE_NETWORK, id, { name, subnet: `10.0.${net}.0/24`, gateway: `10.0.${net}.1`,
      vni: 4096 + net, mtu: null, labels: {}, createdAt: '2026-01-01' })
  }
  const config = { mesh: { port: 7946 }, underlay: { port: 4789 }, node: { name: 'node1' },
  } as Config
  const parts = { state: { link, networks: { list: () => [] } }, config, log: pino({ level: 'silent' }),
    version: '0.1.0', clock: { nowMs: () => 0, wallMs: () => NOW },
    readLog: async () => null,
    makeIngress: async () => {
      put(TABLE_NETWORK, INGRESS, { name: 'ingress', subnet: '10.0.0.0/24', gateway: '10.0.0.1',
        vni: 4096, mtu: null, labels: {}, createdAt: '2026-01-01' })
    },
    hostPorts: { check: (ports: readonly { published: number }[]) => {
      if (!ports.some(({ published }) => published === 22)) return
      throw new ConflictError('port 22/tcp is in use on node1 by sshd (pid 1)')
    } },
    flowsTo: () => 3 }
  const services = new Services(parts)
  const task = (slot: string, node: string, id: string, row: Partial<ServiceTaskRow> = {},
    hidden = false) => put(TABLE_TASK, `${node}/${id}`, {
    service: WEB, slot, generation: 1, desired: 'running', state: 'running', error: '',
    exitCode: null, container: null, createdAt: NOW, stateAt: NOW, ...row }, hidden)
  return { parts, services, records, writes, put, task }
}

export function putNode(put: (table: string, key: string, value: object, hidden?: boolean) => unknown,
  n: number, isHere: boolean, level = FEATURE_LEVEL): void {
  put(TABLE_NODE, `n${n}/self`, { name: `node${n}`, role: 'manager', version: '0.1.0',
    address: `192.168.56.1${n}`, port: 4789, meshPort: 7946, joinedAt: '', remoteChecksum: false,
    level, labels: {} }, !isHere)
}

export function input(change: Partial<ServiceInput> = {}): ServiceInput {
  const { task: { networks: _, force: __, ...task }, ports: ___, ...spec } = specOf('web', null)
  return { ...spec, ...task, mode: 'replicated', networks: [], ports: [],
    secrets: [], configs: [], ...change }
}

export const port = (published: number | undefined, target: number, more = {}) =>
  ({ protocol: 'tcp' as const, mode: 'ingress' as const, published, target, ...more })
