// The labels that a node gives itself.
import { machine, platform } from 'node:os'
import { CAPABILITY_LABELS } from '../legacy/capabilities.ts'

type Labels = Readonly<Record<string, string>>

/** "1" if the node has the cipher of encrypted networks, "0" if its OpenSSL lacks it. */
export const CIPHER_LABEL = 'tapmesh.sealing'

export const OWN_LABELS: Labels = {
  ...CAPABILITY_LABELS,
  [CIPHER_LABEL]: '1',
  'tapmesh.platform.os': platform(),
  'tapmesh.platform.arch': machine(),
}

export const hasCipher = (labels: Labels): boolean => labels[CIPHER_LABEL] === '1'

/** Of the labels in a node's row, those that it is trusted to set. */
export function ownLabelsOf(labels: Labels): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => key in OWN_LABELS))
}

export function withoutOwnLabels(labels: Labels): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => !(key in OWN_LABELS)))
}
