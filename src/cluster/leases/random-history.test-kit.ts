// Random histories of a cluster that assigns addresses, and what must hold at their end.
import { LeaseWorld, type WorldOptions } from './history.test-kit.ts'

const STEPS = 12

export const options = (seed: number, other: Partial<WorldOptions> = {}): WorldOptions =>
  ({ seed, managers: 3, workers: 1, subnet: '10.0.1.0/24', restMs: 60_000, ...other })

export type Asked = { node: LeaseWorld['nodes'][number]; id: string }

export function duplicatesIn(world: LeaseWorld): string[] {
  const seen = new Map<string, string>()
  return [...world.heldBy(world.node(0))].flatMap(([key, address]) => {
    const other = seen.get(address)
    seen.set(address, key)
    return other === undefined ? [] : [`${address} of ${other} and ${key}`]
  })
}

/** What went wrong with this seed; null when nothing did. */
export function faultOf(seed: number): string | null {
  const world = new LeaseWorld(options(seed))
  const asked: Asked[] = []
  for (let step = 0; step < STEPS; step += 1) {
    change(world, asked)
    world.run(world.pick(3000))
  }
  world.settle()
  const held = [...world.nodes.map(node => world.heldBy(node))]
  const texts = new Set(held.map(map => JSON.stringify([...map].sort())))
  if (texts.size > 1) return 'the nodes see different leases'
  const duplicates = duplicatesIn(world)
  if (duplicates.length > 0) return `given twice: ${duplicates.join(', ')}`
  const without = asked.filter(({ id, node }) => !held[0]!.has(`net/ask/${node.id}/${id}`))
  if (without.length > 0) return `${without.length} requests have no address`
  const slots = [...world.node(0).rows.values()].filter(({ key, value }) =>
    key.startsWith('service/') && value !== null)
    .reduce((sum, { value }) => sum + 1 + value!.replicas!, 0)
  const extra = held[0]!.size - asked.length - slots
  return extra === 0 ? null : `${extra} leases too many`
}

function change(world: LeaseWorld, asked: Asked[]): void {
  const node = world.node(world.pick(world.nodes.length))
  const manager = world.node(world.pick(3))
  switch (world.pick(7)) {
    case 0:
      for (const one of world.nodes) one.side = world.pick(2)
      return
    case 1:
      for (const one of world.nodes) one.side = 0
      return
    case 2:
      manager.isRunning = world.nodes.filter(one => one.isRunning).length < 3
      return
    case 3: return world.service(manager, `s${world.pick(3)}`, world.pick(6))
    case 4: return world.service(manager, `s${world.pick(3)}`, null)
    case 5: {
      const [gone] = asked.splice(world.pick(Math.max(1, asked.length)), 1)
      return gone === undefined ? undefined : world.end(gone.node, gone.id)
    }
    default:
      for (let n = world.pick(8); n >= 0; n -= 1) asked.push({ node, id: world.ask(node) })
  }
}
