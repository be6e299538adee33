// tapmesh network ls: Docker's columns, and our subnet and VNI.
import type { Command } from 'commander'
import type { NetworkView } from '../../client.ts'
import { defineList, exactly, labelled, type Listing, part } from '../listing.ts'
import { labelsText, shortId } from '../../values/text.ts'
import { addExample } from '../words.ts'

const COLUMNS = ['ID', 'Name', 'Driver', 'Scope', 'Subnet', 'VNI']

export const NETWORKS: Listing<NetworkView> = {
  columns: {
    ID: { heading: 'NETWORK ID', of: ({ id }, { isWhole }) => isWhole ? id : shortId(id) },
    Name: { heading: 'NAME', of: ({ name }) => name },
    Driver: { heading: 'DRIVER', of: ({ driver }) => driver },
    Scope: { heading: 'SCOPE', of: ({ scope }) => scope },
    Subnet: { heading: 'SUBNET', of: ({ subnet }) => subnet },
    Gateway: { heading: 'GATEWAY', of: ({ gateway }) => gateway },
    VNI: { heading: 'VNI', of: ({ driver, vni }) => driver === 'bridge' ? '' : String(vni) },
    MTU: { heading: 'MTU', of: ({ mtu }) => String(mtu) },
    IPv6: { heading: 'IPV6', of: ({ subnet6 }) => String(subnet6 !== undefined) },
    Subnet6: { heading: 'IPV6 SUBNET', of: ({ subnet6 = '' }) => subnet6 },
    Gateway6: { heading: 'IPV6 GATEWAY', of: ({ gateway6 = '' }) => gateway6 },
    Internal: { heading: 'INTERNAL', of: ({ internal }) => String(internal) },
    Attachable: { heading: 'ATTACHABLE', of: ({ attachable }) => String(attachable) },
    Encrypted: { heading: 'ENCRYPTED', of: ({ encrypted = false }) => String(encrypted) },
    Options: { heading: 'OPTIONS', of: ({ defaultDeny, encrypted, internal }) =>
      [encrypted && 'encrypted', internal && 'internal', defaultDeny && 'default-deny'].filter(Boolean).join(',') },
    HostIP: { heading: 'HOST IP', of: ({ exposure }) => exposure?.address ?? '' },
    Labels: { heading: 'LABELS', of: ({ labels }) => labelsText(labels) },
    CreatedAt: { heading: 'CREATED AT', of: ({ createdAt }) => createdAt },
  },
  table: COLUMNS,
  terminal: { columns: [...COLUMNS, 'Subnet6', 'Options'], optional: ['Subnet6', 'Options'], spare: ['Subnet6', 'Options'] },
  quiet: 'ID',
  filters: {
    driver: exactly(({ driver }) => driver),
    id: part(({ id }) => id),
    label: labelled(({ labels }) => labels),
    name: part(({ name }) => name),
    scope: exactly(({ scope }) => scope, ['swarm', 'global', 'local']),
    type: exactly(({ ingress, vni }) => ingress || vni === 0 ? 'builtin' : 'custom',
      ['custom', 'builtin']),
  },
  labels: ({ labels }) => labels,
}

export function define(command: Command): void {
  defineList(command, NETWORKS, client => client.networks())
  addExample(command, 'tapmesh network ls',
    'tapmesh network rm $(tapmesh network ls -q --filter type=custom)',
    "tapmesh network ls --filter label=team=blue --format '{{.Name}} {{.Subnet}}'")
}
