// Placement preferences. As in Docker, the values of the first label divide the nodes into groups that get equally many
// tasks, the values of the next label divide each group, and so on. Nodes without the label are a group of their own.
import type { NodeFact } from '../facts.ts'

/** The tasks of one service, counted by group. The last level has a group for each node. */
export class Spread {
  /** By node: the names of its groups, the outermost first. */
  readonly #groups = new Map<string, string[]>()
  readonly #tasks = new Map<string, number>()

  /** @param preferences such as "spread=node.labels.zone" */
  constructor(preferences: readonly string[], nodes: readonly Pick<NodeFact, 'id' | 'labels'>[],
    tasksOn: (node: string) => number) {
    const keys = preferences.map(preference => preference.replace(/^spread=\w+\.labels\./, ''))
    for (const { id, labels } of nodes) {
      const path = [...keys.map(key => labels[key] ?? ''), id]
      const groups = path.map((_, level) => JSON.stringify(path.slice(0, level + 1)))
      this.#groups.set(id, groups)
      for (const group of groups) this.#tasks.set(group, (this.#tasks.get(group) ?? 0) + tasksOn(id))
    }
  }

  /** Those of `nodes` whose groups have the fewest tasks, level by level. */
  emptiest(nodes: readonly string[], level = 0): readonly string[] {
    if (this.#groups.get(nodes[0] ?? '')?.[level] === undefined) return nodes
    const fewest = Math.min(...nodes.map(node => this.#count(node, level)))
    return this.emptiest(nodes.filter(node => this.#count(node, level) === fewest), level + 1)
  }

  /** Those of `nodes` whose groups have the most tasks, level by level. */
  fullest(nodes: readonly string[], level = 0): readonly string[] {
    if (this.#groups.get(nodes[0] ?? '')?.[level] === undefined) return nodes
    const most = Math.max(...nodes.map(node => this.#count(node, level)))
    return this.fullest(nodes.filter(node => this.#count(node, level) === most), level + 1)
  }

  removeTask(node: string): void {
    for (const group of this.#groups.get(node)!) this.#tasks.set(group, this.#tasks.get(group)! - 1)
  }

  /** Whether moving one task would even out the outermost groups in which two nodes differ. */
  improves(from: string, to: string): boolean {
    const level = this.#groups.get(from)!.findIndex((group, n) => group !== this.#groups.get(to)![n])
    return level >= 0 && this.#count(to, level) + 1 < this.#count(from, level)
  }

  #count(node: string, level: number): number {
    return this.#tasks.get(this.#groups.get(node)![level]!)!
  }
}
