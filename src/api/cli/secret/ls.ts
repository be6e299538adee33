// tapmesh secret ls, config ls: Docker's columns.
import type { Command } from 'commander'
import type { SecretView } from '../../client.ts'
import { beginning, defineList, labelled, type Listing } from '../listing.ts'
import { agoText, labelsText } from '../../values/text.ts'
import { addExample } from '../words.ts'
import { kindOf } from './text.ts'

const CONFIGS: Listing<SecretView> = {
  columns: {
    ID: { heading: 'ID', of: ({ id }) => id },
    Name: { heading: 'NAME', of: ({ name }) => name },
    CreatedAt: { heading: 'CREATED', of: ({ createdAt }, { nowMs }) => agoText(createdAt, nowMs) },
    UpdatedAt: { heading: 'UPDATED', of: ({ createdAt }, { nowMs }) => agoText(createdAt, nowMs) },
    Labels: { heading: 'LABELS', of: ({ labels }) => labelsText(labels) },
  },
  table: ['ID', 'Name', 'CreatedAt', 'UpdatedAt'],
  quiet: 'ID',
  filters: {
    id: beginning(({ id }) => id),
    label: labelled(({ labels }) => labels),
    name: beginning(({ name }) => name),
  },
  labels: ({ labels }) => labels,
}

/** Docker shows the driver of externally stored secrets in this column. It is always empty here. */
const SECRETS: Listing<SecretView> = {
  ...CONFIGS,
  columns: { ...CONFIGS.columns, Driver: { heading: 'DRIVER', of: () => '' } },
  table: ['ID', 'Name', 'Driver', 'CreatedAt', 'UpdatedAt'],
}

export function define(command: Command): void {
  const kind = kindOf(command)
  if (kind === 'secret') defineList(command, SECRETS, client => client.secrets())
  else defineList(command, CONFIGS, client => client.configs())
  addExample(command, `tapmesh ${kind} ls`, `tapmesh ${kind} ls -q --filter label=app=db`)
}
