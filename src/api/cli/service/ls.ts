// tapmesh service ls: Docker's columns. IMAGE is the program that the tasks run.
import type { Command } from 'commander'
import { SERVICE_MODES } from '../../../cluster/services/spec/modes.ts'
import type { ServiceView } from '../../client.ts'
import { beginning, defineList, exactly, labelled, type Listing } from '../listing.ts'
import { labelsText, shortId } from '../../values/text.ts'
import { addExample } from '../words.ts'
import { imageText, portsText, replicasText } from './text.ts'

export const SERVICES: Listing<ServiceView> = {
  columns: {
    ID: { heading: 'ID', of: ({ id }, { isWhole }) => isWhole ? id : shortId(id) },
    Name: { heading: 'NAME', of: ({ name }) => name },
    Mode: { heading: 'MODE', of: ({ spec }) => spec.mode.replace('-', ' ') },
    Replicas: { heading: 'REPLICAS', of: replicasText },
    Image: { heading: 'IMAGE', of: ({ spec }) => imageText(spec.task.command) },
    Ports: { heading: 'PORTS',
      of: ({ spec }) => portsText(spec.ports.filter(port => port.mode === 'ingress')) },
    Labels: { heading: 'LABELS', of: ({ spec }) => labelsText(spec.labels) },
  },
  table: ['ID', 'Name', 'Mode', 'Replicas', 'Image', 'Ports'],
  quiet: 'ID',
  filters: {
    id: beginning(({ id }) => id),
    name: beginning(({ name }) => name),
    mode: exactly(({ spec }) => spec.mode, [...SERVICE_MODES]),
    label: labelled(({ spec }) => spec.labels),
  },
  labels: ({ spec }) => spec.labels,
}

export function define(command: Command): void {
  defineList(command, SERVICES, client => client.services())
  addExample(command, 'tapmesh service ls', 'tapmesh service rm $(tapmesh service ls -q)')
}
