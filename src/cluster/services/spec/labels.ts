// Every tapmesh.* label and its places, as in docs/reference/labels.md. A label that has no effect gets a warning and
// no error, because earlier releases accepted it. Importing the labels' modules would slow the start of the CLI.
import { printableLine } from '../../../base/text.ts'

type Labels = Readonly<Record<string, string>>
/** A container is a standalone one from a Docker client. */
type Place = 'service' | 'task' | 'container' | 'volume' | 'network' | 'secret' | 'config' | 'image'

/** Without those that a node gives itself, which are in features/node-labels.ts. */
export const LABEL_PLACES: Readonly<Record<string, readonly Place[]>> = {
  'tapmesh.published-addresses': ['service'],
  'tapmesh.lb-nearest': ['service'],
  'tapmesh.on-node-loss': ['service'],
  'tapmesh.permitted-addresses': ['service', 'container'],
  'tapmesh.docker-api': ['service', 'container'],
  'tapmesh.storage': ['volume'],
  'tapmesh.stand-in': ['image'],
  // tapmesh sets the rest.
  'tapmesh.alias': ['network'],
  'tapmesh.cni': ['task'],
  'tapmesh.container': ['task'],
  'tapmesh.migration': ['volume'],
  'tapmesh.slots': ['volume'],
  'tapmesh.image-labels': ['container'],
  'tapmesh.registry': ['secret'],
  'tapmesh.stack.version-of': ['secret', 'config'],
}

type Labeled = Readonly<{ labels?: Labels | undefined }>
type Subject = Labeled & Readonly<{ containerLabels?: Labels | undefined; mounts?: readonly Labeled[] | undefined }>

/** For the unknown and misplaced labels of an object, of its tasks and of its volumes. */
export function labelWarnings(place: Place, { containerLabels, labels, mounts = [] }: Subject): string[] {
  return [...new Set([
    ...warningsAt(place, labels), ...warningsAt('task', containerLabels),
    ...mounts.flatMap(mount => warningsAt('volume', mount.labels)),
  ])]
}

function warningsAt(place: Place, labels: Labels = {}): string[] {
  return Object.keys(labels).filter(key => /^tapmesh\./i.test(key)).flatMap(key => {
    const places = LABEL_PLACES[key]
    if (places === undefined) {
      return `label ${printableLine(key)} is unknown and has no effect; check its spelling in docs/reference/labels.md`
    }
    // A container that is created again from its inspection has the labels of its image.
    if (places.includes(place) || (place === 'container' && places.includes('image'))) return []
    const result = key === 'tapmesh.published-addresses' ? ', so a port without a host address listens on all addresses'
      : ''
    const advice = places.includes('service') ? 'set it on a service (deploy.labels in a stack file)'
      : `set it only on ${places.map(one => `${one}s`).join(' or ')}`
    return `label ${key} has no effect on a ${place}${result}; ${advice}`
  })
}
