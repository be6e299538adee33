// Ports that programs of the machines of the cluster have. Each node tells the others its own, so
// that none of them is published: where a program has it the node could not serve it.
import { fstatSync } from 'node:fs'
import { truncateForJson } from '../../../base/json-text.ts'
import type { Loop } from '../../../base/loop.ts'
import { shortList } from '../../../cluster/services/placement/minority.ts'
import { meetsAll } from '../../../cluster/services/spec/constraints.ts'
import { accepts, perFamily } from '../../../cluster/services/spec/port-claims.ts'
import { heldPorts, programsInTurns } from '../../../kernel/socket/port-holders.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { localAddressesOf } from '../../store/records/addresses.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import {
  encodeRow, nodeKey, PORTS_TOLD_MAX, type PortsRow, PROGRAM_BYTES_MAX, TABLE_PORTS,
} from '../../store/records/shapes.ts'
import type { Needs } from '../parts.ts'
import { portInUse } from './ports.ts'
import { isLoopback, type Steered } from './steered-ports.ts'

type Parts = Needs<'config' | 'loops' | 'plane'>

/** From here on programs have ports for a moment, one out of many: ip_local_port_range of Linux. */
const PORT_OF_THE_MOMENT = 32_768

/** @throws ConflictError when a program of another node that is here has the port */
export function checkElsewhere(records: ClusterRecords, self: string, wanted: Steered): void {
  for (const part of perFamily([wanted])) {
    for (const [id, { hidden, ports }] of records.ports) {
      const isThere = part.hostIp === undefined || isLoopback(part)
        || localAddressesOf(records.nodes.get(id)).includes(part.hostIp)
      if (hidden || id === self || !isThere) continue
      const found = ports.find(held => isSamePort(held, part))
      if (found !== undefined) throw portInUse(part, records.nodes.get(id)?.name ?? 'another node', found.program, [wanted])
    }
  }
}

/** Warnings about host addresses that may be mistyped. */
export function unservedAddresses(records: ClusterRecords, ports: readonly Steered[]): string[] {
  const known = new Set([...[...records.nodes.values()].flatMap(localAddressesOf), ...records.floating.keys()])
  const translated = new Map([...records.dataAddresses.values()].map(({ advertised, local }) => [advertised, local]))
  const named = new Set(ports.filter(port => !isLoopback(port)).flatMap(({ hostIp }) => hostIp ?? []))
  return [...named].filter(address => !known.has(address)).map(address =>
    translated.has(address) ? `${address} is translated by NAT; publish on ${translated.get(address)} instead`
      : `no node advertises ${address}: ports published on it are reachable only while a node has that address; `
        + `to make it a floating address, run \`tapmesh address create ${address}\``)
}

/**
 * Warnings about ports on floating addresses that a program has on a node that may hold the address. They are not
 * refused like those of checkElsewhere(): the other nodes serve them, and the rows do not tell on which address a
 * program listens. A name server on a floating address, for example, works beside systemd-resolved on 127.0.0.53.
 */
export function floatingConflicts(records: ClusterRecords, wanted: readonly Steered[]): string[] {
  return [...Map.groupBy(wanted, ({ hostIp }) => hostIp ?? '')].flatMap(([address, ports]) => {
    const row = records.floating.get(address)
    if (row === undefined) return []
    const conflicts = [...records.facts.nodes.values()].flatMap(node => {
      if (!node.isAlive || !meetsAll(row.constraints, node)) return []
      const held = records.ports.get(node.id)?.ports.find(one => ports.some(port => isSamePort(one, port)))
      return held === undefined ? [] : `${held.port}/${held.protocol} on ${node.name} by ${held.program}`
    })
    return conflicts.length === 0 ? []
      : `ports of floating address ${address} are in use: ${shortList(conflicts.sort())}; unless the program listens `
        + 'only on other addresses, its node cannot serve the port: stop the program, or exclude the node with '
        + '`tapmesh address update --constraint-add`'
  })
}

function isSamePort({ family, port, protocol }: PortsRow['ports'][number], wanted: Steered): boolean {
  return port === wanted.published && protocol === wanted.protocol && (family === undefined || accepts(wanted, family))
}

/** It lives for one membership. */
export class HostPorts {
  readonly #parts: Parts
  readonly #link: ClusterLink
  readonly #loop: Loop
  #seen = ''
  #own: PortsRow['ports'] = []

  constructor(parts: Parts, link: ClusterLink, ended: AbortSignal) {
    this.#parts = parts
    this.#link = link
    this.#loop = parts.loops.add({ what: "publish the host's ports", severity: 'warning',
      everyMs: parts.config.timers.reconcileSeconds * 1000, signal: ended }, signal => this.#publish(signal))
  }

  /** The membership has started. */
  follow(): void {
    this.#loop.start()
    this.#loop.run()
  }

  async #publish(signal: AbortSignal): Promise<void> {
    // A standby that is exiting has the sockets of published ports, too.
    const own = new Set(Array.from(this.#parts.plane.tunnel.held.values(), fd => `${fstatSync(fd).ino}`))
    const held = heldPorts().filter(({ inode, port }) => port < PORT_OF_THE_MOMENT && !own.has(inode))
    // Who has them is looked for only when they are others: all processes have to be asked.
    const seen = JSON.stringify(held)
    if (seen !== this.#seen) this.#own = await ownPorts(held)
    if (signal.aborted) return
    this.#seen = seen
    const link = this.#link
    const value = encodeRow({ ports: this.#own })
    const known = link.records.ports.get(link.nodeId)
    const isKnown = known !== undefined && encodeRow({ ports: known.ports }).join() === value.join()
    if (!isKnown) link.write([{ table: TABLE_PORTS, key: nodeKey(link.nodeId), value }])
  }
}

/** Those of others than this process, each once. */
async function ownPorts(held: ReturnType<typeof heldPorts>): Promise<PortsRow['ports']> {
  const programs = await programsInTurns(new Set(held.map(({ inode }) => inode)))
  const rows = new Map(held.flatMap(({ family, inode, port, protocol }) => {
    const program = programs.get(inode) ?? 'another program'
    return program.endsWith(`(pid ${process.pid})`) ? []
      : [[`${port}/${protocol} ${family}`,
        { protocol, port, program: shortened(program), ...family && { family } }] as const]
  }))
  return [...rows.values()].sort((a, b) => a.port - b.port).slice(0, PORTS_TOLD_MAX)
}

/** It keeps the PID, which identifies the program even if little of its name is left. */
function shortened(program: string): string {
  const pid = / \(pid \d+\)$/.exec(program)?.[0] ?? ''
  return truncateForJson(program.slice(0, program.length - pid.length), PROGRAM_BYTES_MAX - pid.length) + pid
}
