// tapmesh volume ls: Docker's columns.
import type { Command } from 'commander'
import type { VolumeView } from '../../client.ts'
import { defineList, exactly, labelled, type Listing, part } from '../listing.ts'
import { labelsText } from '../text.ts'
import { addExample } from '../words.ts'
import { DRIVER, SCOPE } from './text.ts'

const LISTING: Listing<VolumeView> = {
  columns: {
    Driver: { heading: 'DRIVER', of: () => DRIVER },
    Name: { heading: 'VOLUME NAME', of: ({ name }) => name },
    Scope: { heading: 'SCOPE', of: () => SCOPE },
    Mountpoint: { heading: 'MOUNTPOINT', of: ({ mountpoint }) => mountpoint },
    Labels: { heading: 'LABELS', of: ({ labels }) => labelsText(labels) },
    Links: { heading: 'LINKS', of: ({ tasks }) => String(tasks.length) },
  },
  table: ['Driver', 'Name'],
  quiet: 'Name',
  filters: {
    dangling: exactly(({ tasks }) => String(tasks.length === 0), ['true', 'false']),
    driver: exactly(() => DRIVER),
    label: labelled(({ labels }) => labels),
    name: part(({ name }) => name),
  },
  labels: ({ labels }) => labels,
}

export function define(command: Command): void {
  defineList(command, LISTING, client => client.volumes())
  addExample(command, 'tapmesh volume ls', 'tapmesh volume ls -q --filter dangling=true',
    "tapmesh volume ls --format '{{.Name}} {{.Mountpoint}}'")
}
