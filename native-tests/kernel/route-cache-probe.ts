// Runs in a namespace with many routes. Executes each argument with sh(1), and prints what
// followed: how many routes a cache read again, and whether the watcher of the reconciler was notified.
import { execFileSync } from 'node:child_process'
import { nextTurn } from '../../src/base/next-turn.ts'
import { RouteCache } from '../../src/daemon/network/host/route-cache.ts'
import { openChangeCounter } from '../../src/kernel/netlink/change-counter.ts'
import { watchNetwork } from '../../src/kernel/netlink/network-watch.ts'

const cache = new RouteCache<void>()
async function routesRead(): Promise<number> {
  let count = 0
  await cache.read(null, async scan => {
    for (const family of [4, 6] as const) await scan(family, () => count++)
  })
  return count
}

await routesRead()
await routesRead() // the first result is not kept
const counter = openChangeCounter(true)
let notifications = 0
const cancel = watchNetwork(() => notifications++)
for (const script of process.argv.slice(2)) {
  const before = counter.read()
  notifications = 0
  execFileSync('sh', ['-ec', script])
  const [read, isCounted] = [await routesRead(), counter.read() > before]
  await nextTurn()
  console.log(JSON.stringify({ read, isCounted, isNotified: notifications > 0 }))
}
cancel()
