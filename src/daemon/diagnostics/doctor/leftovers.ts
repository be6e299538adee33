// What is left of tasks that no row names any more, as after a state file that was lost: namespaces with our
// devices in them, and folders. Only what is certainly ours counts, and only what nobody uses is removed.
import { readdirSync, rmSync } from 'node:fs'
import { basename } from 'node:path'
import { macOf } from '../../../base/ip.ts'
import { deleteNetns, listNetns } from '../../../kernel/namespace/netns.ts'
import { NETNS_DIRECTORY } from '../../../kernel/namespace/netns-directory.ts'
import { addresses } from '../../../kernel/netlink/address.ts'
import { links } from '../../../kernel/netlink/link.ts'
import { isCgroupPopulated } from '../../../kernel/process/cgroup.ts'
import { pidsInNetns } from '../../../kernel/process/processes.ts'
import type { Needs } from '../../network/parts.ts'
import { TaskCgroups } from '../../runtime/tasks/cgroups.ts'
import { netnsOf, withRtnetlink } from '../../network/endpoints/endpoints.ts'
import { taskDirectory } from '../../runtime/tasks/files.ts'
import { pidsByTask } from '../../runtime/tasks/remnants.ts'

type Parts = Needs<'config' | 'log' | 'state'>

/** Of each kind; the rest is found when these are gone. */
const LEFTOVERS_MAX = 1000
const TASK_ID = /^[0-9a-f]{64}$/

export type Leftover = Readonly<{
  kind: 'namespace' | 'folder'
  /** "tm-web1", or the path of the folder. */
  name: string
  /** Processes that live in it: it stays as long as they do. */
  pids: readonly number[]
}>

/** A task's row is there before all else of it, and goes last: what has none is left over. */
export async function findLeftovers(parts: Parts): Promise<Leftover[]> {
  const names = new Set(parts.state.tasks.list().map(netnsOf))
  const found: Leftover[] = []
  for (const name of listNetns().filter(one => one.startsWith(netnsOf({ name: '' })) && !names.has(one))) {
    if (found.length === LEFTOVERS_MAX) break
    if (!await isOurs(name)) continue
    found.push({ kind: 'namespace', name, pids: pidsInNetns(`${NETNS_DIRECTORY}/${name}`) })
  }
  const listed = new Set(found.flatMap(({ pids }) => pids))
  // A process in one of the namespaces may write into any folder that seems unused.
  const folders = foldersOf(parts).filter(({ pids }) => listed.size === 0 || pids.some(pid => !listed.has(pid)))
  return [...found, ...folders]
}

/** A change. @returns what is gone */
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
 * Only tapmesh makes a TAP with a MAC that follows from its address; and nobody reads this one any more. A routed task
 * has a veth instead, whose host end the daemon has set down.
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
    return false // it has gone this moment, or is no namespace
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
