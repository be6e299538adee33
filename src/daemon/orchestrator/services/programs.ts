// Finds out whether any node has the program that a service is to run. If none has, the argument may be an image.
import { posix } from 'node:path'
import type { Request } from '../../../cluster/rpc/calls.ts'
import type { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { filesOf } from '../../../cluster/secrets/rows.ts'
import { meetsAll } from '../../../cluster/services/spec/constraints.ts'
import { isImageName } from '../../../cluster/services/spec/image-names.ts'
import { quotingHint } from '../../../cluster/services/spec/program-hint.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'
import { nodeFacts } from '../../store/records/facts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { searchPathOf } from '../../runtime/tasks/processes.ts'
import { HOST_ROOT, IMAGE_HINT, isBelow, resolveProgram } from '../../runtime/tasks/rootfs.ts'

/** A node that takes longer is not waited for. It includes the TLS handshake, on nodes that may be busy. */
const ANSWER_TIMEOUT_MS = 8000
/** If more nodes would have to be queried, none is. */
const NODES_ASKED_MAX = 32

export function serveProgramLookups(handlers: RpcHandlers): void {
  handlers.register('program', request => ({ isThere: hasProgram(request) }))
}

/** On this host. */
export function hasProgram({ path, program, rootfs, workdir }: Request<'program'>): boolean {
  try {
    resolveProgram(program, { root: rootfs ?? HOST_ROOT, workdir: workdir ?? '/',
      path: path ?? searchPathOf({ env: [], rootfs }) })
    return true
  } catch {
    return false
  }
}

/** Whether a node on which the service may run has its program; null if that is unknown. */
export async function isProgramThere({ task }: Pick<ServiceSpec, 'task'>, link: ClusterLink): Promise<boolean | null> {
  const { command: [program = ''], constraints, env, rootfs = null, workdir = null } = task
  const path = env.findLast(entry => entry.startsWith('PATH='))?.slice('PATH='.length) ?? null
  if (path?.includes('{{') === true) return null // the path differs for each task
  const question = { program, path, workdir, rootfs }
  const nodes = nodeFacts(link.records).filter(node => node.isAlive && node.availability === 'active'
    && meetsAll(constraints, node)).map(({ id }) => id)
  if (nodes.length === 0) return null
  if (nodes.includes(link.nodeId) && hasProgram(question)) return true
  return askAll(nodes.filter(id => id !== link.nodeId), question, link)
}

/** The message for a service whose program no node has; null if one has it, or that is unknown. */
export async function missingProgram(spec: Pick<ServiceSpec, 'task'>, link: ClusterLink): Promise<string | null> {
  // Only a task has the files of its mounts, secrets and configs.
  const path = posix.resolve(spec.task.workdir ?? '/', spec.task.command[0] ?? '')
  if ([...spec.task.mounts ?? [], ...filesOf(spec.task)].some(({ target }) => isBelow(path, target))) return null
  if (await isProgramThere(spec, link) !== false) return null
  const { command: [program = ''], rootfs } = spec.task
  if (rootfs !== undefined) return `executable "${program}" not found in ${rootfs} on any node${quotingHint(program)}`
  return `executable "${program}" not found on any node${isImageName(program) ? `; ${IMAGE_HINT}`
    : quotingHint(program)}`
}

/** Whether any of the nodes has it; null if some did not respond. */
async function askAll(nodes: readonly string[], question: Request<'program'>,
  link: ClusterLink): Promise<boolean | null> {
  if (nodes.length === 0) return false
  if (nodes.length > NODES_ASKED_MAX) return null
  const signal = AbortSignal.timeout(ANSWER_TIMEOUT_MS)
  const answers = await Promise.all(nodes.map(nodeId => link.rpc
    .node(nodeId, line => line.call('program', question), { signal }).then(({ isThere }) => isThere, () => null)))
  return answers.includes(true) || (answers.includes(null) ? null : false)
}
