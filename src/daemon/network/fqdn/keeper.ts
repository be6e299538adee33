// Keeps the sets of fqdn= rules in step with the rules of the policy table. A set is filled before a rule refers to it,
// and gets new lookups until no rule does, so a change of the rules interrupts nothing that stays allowed.
import { setImmediate } from 'node:timers/promises'
import type { PolicyRule } from '../../../cluster/policy/spec.ts'
import { changeNft, type NftCommand } from '../../../kernel/firewall/nft.ts'
import type { Grantee, Grants, Lookups } from './lookups.ts'
import { addSets, deleteSets, elementKey, groupOf, groupOfSet, POLICY_TABLE_NAME, setsOf } from './sets.ts'

/** `rules`: the egress rules of the policies that decide for the task. */
export type RestrictedTask = Omit<Grantee, 'groups'> & Readonly<{ id: string; rules: readonly PolicyRule[] }>

/** An element that matches no packet. A set without it is new, or has been flushed. */
const MARKERS = { 4: elementKey('marker', '0.0.0.0'), 6: elementKey('marker', '::') } as const

export class SetKeeper {
  readonly #lookups: Lookups
  #wanted: Grants = { tasks: {}, groups: {}, inside: [] }
  #obsolete: readonly string[] = []
  /** By group, the tasks whose earlier lookups are in its sets. */
  readonly #filled = new Map<string, Set<string>>()

  constructor(lookups: Lookups) {
    this.#lookups = lookups
  }

  /** Call it before the rules are written. @param inside see Grants @throws as changeNft(), KernelError */
  async prepare(tasks: readonly RestrictedTask[], inside: readonly string[]): Promise<void> {
    const lookups = this.#lookups
    const wanted = this.#wanted = grantsOf(tasks, inside)
    lookups.setGrants(union(lookups.grants, wanted))
    this.#obsolete = []
    if (Object.keys(lookups.grants.groups).length === 0) return
    const existing = new Set(await lookups.sets.names())
    this.#obsolete = [...new Set([...existing].flatMap(name => groupOfSet(name) ?? []))].filter(id =>
      !(id in wanted.groups)
    )
    for (const group of this.#obsolete) this.#filled.delete(group)
    const missing = Object.keys(wanted.groups).filter(id => setsOf(id).some(({ name }) => !existing.has(name)))
    if (missing.length > 0) {
      await changeNft([{ add: { table: { family: 'inet', name: POLICY_TABLE_NAME } } }, ...missing.flatMap(addSets)])
    }
    await this.#fill()
  }

  /** For the end of the transaction that writes the rules. */
  cleanup(): NftCommand[] {
    return this.#obsolete.flatMap(deleteSets)
  }

  /** Call it when the rules have been written. @throws KernelError */
  async applied(): Promise<void> {
    const { tasks } = this.#wanted
    this.#lookups.setGrants(this.#wanted)
    for (const [group, filled] of this.#filled) {
      for (const task of filled) if (tasks[task]?.groups.includes(group) !== true) filled.delete(task)
      if (filled.size === 0) this.#filled.delete(group)
    }
    await this.#fill() // the ruleset may have been flushed since prepare()
  }

  async #fill(): Promise<void> {
    const { sets } = this.#lookups
    for (const group of Object.keys(this.#wanted.groups)) {
      if (this.#filled.has(group) && setsOf(group).every(({ family, name }) => sets.has(name, MARKERS[family])))
        continue
      this.#filled.set(group, new Set())
      for (const { family, name } of setsOf(group)) sets.put(name, [{ key: MARKERS[family], timeoutMs: Infinity }])
    }
    for (const [task, { groups }] of Object.entries(this.#wanted.tasks)) {
      const unfilled = groups.filter(group => !this.#filled.get(group)!.has(task))
      if (unfilled.length === 0) continue
      if (!this.#lookups.fill(task, unfilled)) return
      for (const group of unfilled) this.#filled.get(group)!.add(task)
      await setImmediate()
    }
  }
}

function grantsOf(restricted: readonly RestrictedTask[], inside: readonly string[]): Grants {
  const groups: Record<string, readonly string[]> = {}
  const tasks: Record<string, Grantee> = {}
  for (const { addresses, device, id, rules } of restricted) {
    const own = rules.flatMap(rule => groupOf(rule) ?? [])
    for (const group of own) groups[group.id] = group.patterns
    tasks[id] = { device, addresses, groups: [...new Set(own.map(group => group.id))] }
  }
  return { tasks, groups, inside }
}

function union(old: Grants, wanted: Grants): Grants {
  const tasks = { ...old.tasks }
  for (const [id, task] of Object.entries(wanted.tasks)) {
    tasks[id] = { ...task, groups: [...new Set([...task.groups, ...old.tasks[id]?.groups ?? []])] }
  }
  return { tasks, groups: { ...old.groups, ...wanted.groups }, inside: wanted.inside }
}
