// The labels that a container has from its image are only shown. They select no network policy and grant nothing,
// because the image's author chose them.
//
// A client that recreates a container sends back all labels of its inspection, and their values do not show whose they
// are: Compose gives a container the same labels as the image that it has built. So an inspection has one more label,
// with a digest of each inherited one, and what it lists stays inherited in the new container, even with a new image.
import { createHash } from 'node:crypto'
import { PERMITTED_LABEL } from '../../cluster/networks/permitted.ts'
import { DOCKER_API_LABEL } from '../../cluster/services/spec/docker-socket.ts'
import type { TaskRecord } from '../../daemon/store/state.ts'

type Labels = Readonly<Record<string, string>>

export const IMAGE_LABELS_LABEL = 'tapmesh.image-labels'
const DIGEST_LENGTH = 12

const digestOf = (label: readonly [string, string]): string =>
  createHash('sha256').update(JSON.stringify(label)).digest('base64url').slice(0, DIGEST_LENGTH)

/** Without those that would look like options of the container. */
export function inheritable(labels: Labels | null | undefined): Labels {
  const { [DOCKER_API_LABEL]: _, [PERMITTED_LABEL]: __, [IMAGE_LABELS_LABEL]: ___, ...others } = labels ?? {}
  return others
}

/** Separates the labels of a request that an earlier container had from its image. */
export function splitInherited({ [IMAGE_LABELS_LABEL]: list = '', ...given }: Labels): { own: Labels; copied: Labels } {
  const digests = new Set(list.split(','))
  const { copied = [], own = [] } = Object.groupBy(Object.entries(given),
    label => digests.has(digestOf(label)) ? 'copied' : 'own')
  return { own: Object.fromEntries(own), copied: inheritable(Object.fromEntries(copied)) }
}

/** All that a Docker client sees in a list. */
export function labelsOf({ container, image, labels }: TaskRecord): Labels {
  return { ...container === undefined ? inheritable(image?.labels) : container.config['Labels'] as Labels, ...labels }
}

export function inspectedLabels(task: TaskRecord): Labels {
  const all = labelsOf(task)
  const digests = Object.entries(inheritable(all)).filter(([key]) => !Object.hasOwn(task.labels, key)).map(digestOf)
  return digests.length === 0 ? all : { ...all, [IMAGE_LABELS_LABEL]: digests.sort().join(',') }
}
