// Finds the leftovers of tasks that no longer have a row, for example after the state file was lost: namespaces with
// tapmesh's devices, and directories. Only what certainly belongs to tapmesh counts, and only what is unused is
// removed.
import { readdirSync, rmSync } from 'node:fs'
import { basename } from 'node:path'
import { macOf } from '../../../base/ip.ts'
import { deleteNetns, listNetns } from '../../../kernel/namespace/netns.ts'
import { NETNS_DIRECTORY } from '../../../kernel/namespace/netns-directory.ts'
import { addresses } from '../../../kernel/netlink/address.ts'
import { links } from '../../../kernel/netlink/link.ts'
import { isCgroupPopulated } from '../../../kernel/process/cgroup.ts'
import { pidsInNetns } from '../../../kernel/process/processes.ts'
import { withRtnetlink } from '../../../overlay/interfaces.ts'
import type { Needs } from '../../network/parts.ts'
import { TaskCgroups } from '../../runtime/tasks/cgroups.ts'
import { netnsOf } from '../../network/endpoints/endpoints.ts'
import { taskDirectory } from '../../runtime/tasks/files.ts'
import { pidsByTask } from '../../runtime/tasks/remnants.ts'

type Parts = Needs<'config' | 'log' | 'state'>

/** The limit for each kind. Further ones are found once these are removed. */
const LEFTOVERS_MAX = 1000
const TASK_ID = /^[0-9a-f]{64}$/

export type Leftover = Readonly<{
  kind: 'namespace' | 'folder'
  /** "tm-web1", or the path of the directory. */
  name: string
  /** The processes that use it. It is not removed while they run. */
  pids: readonly number[]
}>

/**
 * A task's row is created before its other resources and removed after them, so anything without a row is left over.
 */
export async function findLeftovers(parts: Parts): Promise<Leftover[]> {
  const names = new Set(parts.state.tasks.list().map(netnsOf))
  const found: Leftover[] = []
  for (const name of listNetns().filter(one => one.startsWith(netnsOf({ name: '' })) && !names.has(one))) {
    if (found.length === LEFTOVERS_MAX) break
    if (!await isOurs(name)) continue
    found.push({ kind: 'namespace', name, pids: pidsInNetns(`${NETNS_DIRECTORY}/${name}`) })
  }
  const listed = new Set(found.flatMap(({ pids }) => pids))
  // A process in one of the namespaces may write into any directory that seems unused.
  const folders = foldersOf(parts).filter(({ pids }) => listed.size === 0 || pids.some(pid => !listed.has(pid)))
  return [...found, ...folders]
}

/**
 * Must run as a change.
 * @returns what was removed
 */
export async function removeLeftovers(parts: Parts): Promise<string[]> {
  const removable = (await findLeftovers(parts)).filter(({ pids }) => pids.length === 0)
  for (const { kind, name } of removable) {
    if (kind === 'namespace') deleteNetns(name)
    else {
      rmSync(name, { recursive: true, force: true })
      new TaskCgroups(parts.log).remove({ id: basename(name), resources: null })
    }
    parts.log.info({ name }, 'removed orphaned task resource')
  }
  return removable.map(({ name }) => name)
}

/**
 * Whether it is an abandoned namespace of tapmesh: only tapmesh creates a TAP whose MAC is derived from its address,
 * and no process reads this one any more. A routed task has a veth instead, whose host end the daemon has set down.
 */
async function isOurs(netns: string): Promise<boolean> {
  try {
    return await withRtnetlink(netns, async rt => {
      const { tun, veth } = Object.groupBy(await links(rt), ({ kind }) => kind ?? '')
      const taps = tun ?? veth ?? []
      const given = await addresses(rt)
      return taps.length > 0 && taps.every(({ index, mac, running }) => !running && given.some(one =>
        one.index === index && !one.address.includes(':') && macOf(one.address) === mac))
    })
  } catch {
    return false // it has just been removed, or is not a namespace
  }
}

function foldersOf({ config, log, state }: Parts): Leftover[] {
  const cgroups = new TaskCgroups(log)
  const known = new Set(state.tasks.list().map(({ id }) => id))
  const folderOf = (id: string): string => taskDirectory({ config }, { id })
  try {
    const ids = readdirSync(folderOf('')).filter(id => TASK_ID.test(id) && !known.has(id))
    const running = ids.length === 0 ? undefined : pidsByTask()
    return ids.filter(id => running!.has(id) || !isCgroupPopulated(cgroups.pathOf({ id }) ?? ''))
      .slice(0, LEFTOVERS_MAX).map(id => ({ kind: 'folder', name: folderOf(id), pids: running!.get(id) ?? [] }))
  } catch {
    return [] // there was no task yet
  }
}
