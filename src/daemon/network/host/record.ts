// What tapmesh has changed on the host and cannot recognize there, in host.json in the state directory. It is not in
// state.db, where 0.1.0 would report an unknown setting as damage after a downgrade. The settings that 0.1.0 has for
// forwarding are read and written too, so that either release undoes what the other has changed.
// The file is not synced, because a power failure undoes the changes too.
import { rmSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import { replaceUnsynced } from '../../../base/atomic-files.ts'
import { messageOf } from '../../../base/errors.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import type { Log } from '../../../base/log.ts'
import type { Config } from '../../common/config.ts'
import type { NodeState } from '../../store/node-state.ts'

const FILE = 'host.json'

const role = z.object({ device: z.string(), forwarding: z.int(), acceptRa: z.int() })
const port = z.int().min(1).max(65_535)
const changes = z.object({
  /** The interfaces on which tapmesh has enabled forwarding, by address family. */
  opened: z.object({ 4: z.array(z.string()), 6: z.array(z.string()) }),
  /** Their indexes, by name. */
  indexes: z.record(z.string(), z.int().min(1)),
  /** Set while net.ipv6.conf.all.forwarding may be on because of tapmesh. */
  globalIpv6: z.object({
    /** The bridges that existed before; null if that is not recorded yet. */
    bridges: z.array(z.string()).nullable(),
    /** While the setting is being switched: what the interfaces had before. */
    roles: z.array(role).nullable(),
  }).nullable(),
  /** The published ports that may have open connections. */
  ports: z.array(z.object({
    protocol: z.enum(['tcp', 'udp']),
    first: port,
    last: port,
    hostIp: z.union([z.ipv4(), z.ipv6()]).optional(),
    family: z.enum(['ipv4', 'ipv6', 'both']).optional(),
  })),
})

export type HostChanges = Readonly<z.output<typeof changes>>
/** `forwarding` and `accept_ra` of an interface, which make it act as an IPv6 host or as a router. */
export type RouterRole = z.output<typeof role>

/** A change is recorded before it is made, and forgotten after it is undone. */
export type HostRecord = { readonly value: HostChanges; update(patch: Partial<HostChanges>): void }

export const NO_CHANGES: HostChanges = { opened: { 4: [], 6: [] }, indexes: {}, globalIpv6: null, ports: [] }

export function openHostRecord(
  { config, log, state }: Readonly<{ config: Config; log: Log; state: NodeState }>,
): HostRecord {
  const path = `${config.paths.state}/${FILE}`
  const boot = readOrEmpty('/proc/sys/kernel/random/boot_id').trim()
  let saved = parse(readOrEmpty(path), boot)
  if (saved === null) log.warn({ path }, 'ignoring an invalid record of host settings')
  let value = withSettings(saved ?? NO_CHANGES, state)
  let problem = ''

  /** Forwarding must work on a full disk too, so a failed write is only repeated with the next update. */
  function update(patch: Partial<HostChanges>): void {
    // As it would be read again, without undefined fields.
    value = { ...value, ...JSON.parse(JSON.stringify(patch)) as Partial<HostChanges> }
    writeSettings(value, state)
    if (isDeepStrictEqual(value, saved)) return
    try {
      if (isDeepStrictEqual(value, NO_CHANGES)) rmSync(path, { force: true })
      else
        replaceUnsynced(config.paths.state, { name: FILE, text: `${JSON.stringify({ boot, ...value }, null, 2)}\n`,
          mode: 0o600 })
      saved = value
      problem = ''
    } catch (error) {
      if (problem !== messageOf(error)) log.warn({ path, reason: messageOf(error) }, 'cannot record host settings')
      problem = messageOf(error)
    }
  }

  return {
    get value() {
      return value
    },
    update,
  }
}

/** The indexes of another boot mean nothing. */
function parse(text: string, currentBoot: string): HostChanges | null {
  if (text === '') return NO_CHANGES
  try {
    const { boot, ...saved } = changes.extend({ boot: z.string() }).parse(JSON.parse(text))
    return boot === currentBoot ? saved : { ...saved, indexes: {} }
  } catch {
    return null
  }
}

function withSettings(saved: HostChanges, { ipv6Forwarding: ipv6, wayOut }: NodeState): HostChanges {
  const union = (a: readonly string[], b: readonly string[] = []): string[] => [...new Set([...a, ...b])]
  const isGlobal = ipv6 !== null && (ipv6.isGlobal || ipv6.roles !== null)
  return {
    ...saved,
    opened: { 4: union(saved.opened[4], wayOut?.opened), 6: union(saved.opened[6], ipv6?.opened) },
    globalIpv6: saved.globalIpv6 ?? (isGlobal ? { bridges: null, roles: ipv6.roles } : null),
  }
}

function writeSettings({ globalIpv6, opened }: HostChanges, state: NodeState): void {
  const isUnused = globalIpv6 === null && opened[6].length === 0
  state.set({
    wayOut: state.wayOut && { ...state.wayOut, opened: opened[4] },
    ipv6Forwarding: isUnused
      ? null
      : { users: [], opened: opened[6], isGlobal: globalIpv6 !== null, roles: globalIpv6?.roles ?? null },
  })
}
