// The task name and labels of a CNI container, from what its runtime passes.
//
// containerd and CRI-O pass a pod's name, namespace and UID in CNI_ARGS, and its annotations as a capability, but never
// its labels. Nomad (from 1.9.4) passes namespace, job, group and allocation in CNI_ARGS. Others, such as Multus, can
// pass labels in "args".
import { type Fields, fieldsIn, listIn } from './input.ts'

export type Identity = Readonly<{ name: string | undefined; labels: Readonly<Record<string, string>> }>

/** Labels and annotations beyond this many are left out. */
export const POD_LABELS_MAX = 32
const NAME_LENGTH_MAX = 63
const SCOPE_LENGTH_MAX = 20
const ID_DIGITS = 8
const ARGUMENT_LENGTH_MAX = 253

/** The keys under which these orchestrators label Docker containers. */
const LABELS_OF_ARGUMENTS = {
  K8S_POD_NAME: 'io.kubernetes.pod.name',
  K8S_POD_NAMESPACE: 'io.kubernetes.pod.namespace',
  K8S_POD_UID: 'io.kubernetes.pod.uid',
  NOMAD_NAMESPACE: 'com.hashicorp.nomad.namespace',
  NOMAD_JOB_ID: 'com.hashicorp.nomad.job_id',
  NOMAD_GROUP_NAME: 'com.hashicorp.nomad.task_group_name',
  NOMAD_ALLOC_ID: 'com.hashicorp.nomad.alloc_id',
}

// The syntax of Kubernetes labels. It excludes documents, URLs and base64, where annotations carry secrets.
const LABEL_KEY = /^(?:[a-z0-9.-]{1,253}\/)?[a-zA-Z0-9][\w.-]{0,62}$/
const LABEL_VALUE = /^[\w.-]{0,63}$/
const RESERVED_KEY = /^(?:tapmesh|com\.docker|com\.hashicorp\.nomad|io\.kubernetes\.pod)\./
const SENSITIVE_KEY = /secret|token|pass|pwd|cred|key|auth|cert|private|licen[cs]e|session|last-applied/i
/** Looks like a generated key. */
const OPAQUE_VALUE = /[a-zA-Z0-9]{20}|(?:[0-9a-f]{4,}-){4}/

export function identityOf(container: string, args: ReadonlyMap<string, string>, conf: Fields): Identity {
  const labels = listIn(fieldsIn(fieldsIn(conf, 'args'), 'cni'), 'labels')
    .map(label => [(label as Fields | null)?.['key'], (label as Fields | null)?.['value']] as const).filter(isLabel)
  const annotations = Object.entries(fieldsIn(fieldsIn(conf, 'runtimeConfig'), 'io.kubernetes.cri.pod-annotations'))
    .filter(isLabel).filter(([key, value]) => !SENSITIVE_KEY.test(key) && !OPAQUE_VALUE.test(value))
  const own = Object.entries(LABELS_OF_ARGUMENTS).flatMap(([argument, label]) =>
    args.has(argument) ? [[label, args.get(argument)!.slice(0, ARGUMENT_LENGTH_MAX)] as const] : [])
  return { name: nameOf(container, args),
    labels: Object.fromEntries([...[...labels, ...annotations].slice(0, POD_LABELS_MAX), ...own]) }
}

function isLabel(entry: readonly [unknown, unknown]): entry is [string, string] {
  const [key, value] = entry
  return typeof key === 'string' && typeof value === 'string' && LABEL_KEY.test(key) && LABEL_VALUE.test(value)
    && !RESERVED_KEY.test(key)
}

/**
 * "POD_NAMESPACE_ID" or "JOB_GROUP_ID"; podman's containers keep their names. Task names resolve in DNS, so the ID,
 * which users cannot choose, keeps a pod from taking the name of a service, a domain or its own previous sandbox.
 */
function nameOf(container: string, args: ReadonlyMap<string, string>): string | undefined {
  const [name, scope] = args.has('NOMAD_ALLOC_ID')
    ? [args.get('NOMAD_JOB_ID') ?? 'job', args.get('NOMAD_GROUP_NAME') ?? '']
    : [args.get('K8S_POD_NAME'), args.get('K8S_POD_NAMESPACE')]
  if (name === undefined || scope === undefined) return name
  const clean = (text: string): string => text.replaceAll(/[^\w-]+/g, '-').replace(/^[_-]+/, '')
  const [first, second, id] = [clean(name) || 'pod', clean(scope), clean(container).slice(0, ID_DIGITS)]
  const room = NAME_LENGTH_MAX - ID_DIGITS - 2
  const shortScope = second.slice(0, Math.max(SCOPE_LENGTH_MAX, room - first.length))
  return `${shorten(first, room - shortScope.length)}_${shortScope}_${id}`
}

/** Keeps the end, where the pods of one controller differ. */
function shorten(name: string, length: number): string {
  return name.length <= length ? name : `${name.slice(0, length - 7)}-${name.slice(-6)}`
}
