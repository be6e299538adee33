// Container image names, as users write them: "nginx", "someone/app:2", "registry:5000/app@sha256:…".
import { UsageError } from '../../../base/errors.ts'

/** The maximum length of a name. The distribution specification allows 255 characters for its repository. */
export const IMAGE_NAME_MAX = 512
export const DEFAULT_REGISTRY = 'docker.io'
/** Why a name has no digest, if no registry was asked. */
export const LOCAL_IMAGE = 'it is a local image'

const PART = String.raw`[a-zA-Z0-9][\w.-]*`
const NAME = new RegExp(`^${PART}(?::\\d+(?=/))?(?:/${PART})*(?::\\w[\\w.-]{0,127})?(?:@sha256:[0-9a-f]{64})?$`)

export function isImageName(word: string): boolean {
  return word.length <= IMAGE_NAME_MAX && NAME.test(word)
}

/** @throws UsageError */
export function checkImageName(name: string): void {
  if (isImageName(name)) return
  throw new UsageError(`invalid reference format: "${name}"; specify an image such as nginx:latest or `
    + 'registry.example:5000/app:2')
}

/** Whether it has a tag, a digest or a registry, which a program's name never does. */
export function isSurelyImage(word: string): boolean {
  const [first = '', ...rest] = word.split('/')
  return isImageName(word) && (/[:@]/.test(word) || (rest.length > 0 && (first === 'localhost' || first.includes('.'))))
}

/** Adds the default tag: "nginx" -> "nginx:latest". */
export function withTag(name: string): string {
  return /@|:[^/]*$/.test(name) ? name : `${name}:latest`
}

/** "quay.io/app:2", "quay.io/app@sha256:…" -> "quay.io/app" */
export function repositoryOf(name: string): string {
  return name.replace(/@.*$/, '').replace(/:[^/]*$/, '')
}

/** "sha256:…", or "" where the name has none. */
export function digestOf(name: string): string {
  return name.split('@')[1] ?? ''
}

/** A copy of an image loses its digest. With this tag, it still stands for a reference that has one. */
export function copyTagOf(reference: string): string | null {
  const [, hex] = digestOf(reference).split(':')
  return hex === undefined ? null : `localhost/copied:${hex}`
}

/** The form in which Docker shows a service's image: "nginx:latest@sha256:…". */
export function withDigest(name: string, { reference }: Readonly<{ reference: string }>): string {
  const digest = digestOf(reference)
  return digest === '' || name.includes('@') ? name : `${name}@${digest}`
}

/** As Docker's clients write it: with a tag or digest, and without "docker.io/library/". */
export function familiarName(image: string): string {
  return withTag(image).replace(/^(?:index\.)?docker\.io\//, '').replace(/^library\/(?=[^/]+$)/, '')
}

/** What `login` was given, as podman records it: "https://index.docker.io/v1/" is "docker.io". */
export function scopeOf(registry: string): string {
  const [, host] = /^https?:\/\/([^/]+)/.exec(registry) ?? []
  return (host ?? registry.replace(/\/+$/, '')).replace(/^(?:index|registry-1)\.docker\.io(?=\/|$)/, DEFAULT_REGISTRY)
}

/** Whether the name of an image begins with a registry. */
export function hasRegistry(image: string): boolean {
  return /^(?:localhost|[^/]*[.:][^/]*)\//.test(image)
}

/** As Docker completes a name: "redis:7" is "docker.io/library/redis:7". */
export function fullName(image: string): string {
  const full = hasRegistry(image) ? scopeOf(image) : `${DEFAULT_REGISTRY}/${image}`
  return full.replace(/^docker\.io\/(?=[^/]+$)/, '$&library/')
}
