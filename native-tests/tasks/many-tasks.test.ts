// Many tasks on one node come up one after the other, and all go away, and leave nothing: no
// process, namespace, device, mount, control group, folder, address, and no memory.
// job: processes
import { sized } from '../../src/base/sizes.test-kit.ts'
import { descriptorCount } from '../harness/descriptors.ts'
import { awaitKernelState, kernelState } from '../harness/kernel-state.ts'
import { useLab } from '../harness/lab.ts'
import { liveMemoryKb } from '../harness/live-memory.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, needs: { tools: ['pgrep'] } })
const NODE = 'node1'
const MANY = Number(process.env['TASKS'] ?? sized(25, 100))
/** What the daemon may hold more after the second round than after the first. */
const GROWTH_KB = 4096

/** What the daemon's process holds. */
async function held() {
  const { pid } = await lab.status(NODE)
  return {
    taps: Number(await lab.sh(NODE, `grep -hs ^iff: /proc/${pid}/fdinfo/* | grep -vc tm-gso || true`)),
    descriptors: await descriptorCount(lab, NODE),
  }
}

const count = async (script: string) => Number(await lab.sh(NODE, script))

/** @returns milliseconds that starting and removing took */
async function comeAndGo(): Promise<[startMs: number, removeMs: number]> {
  const began = performance.now()
  const names = Array.from({ length: MANY }, (_, n) => `many${n}`)
  for (const name of names) await lab.runTask(NODE, name, 'mynet', 'sleep', '4329')
  const ran = performance.now()
  const running = await until('every task has started its command', async () => {
    const found = await count("pgrep -fxc 'sleep 4329' || true")
    return found >= MANY && found
  })
  const namespaces = await count('ls /run/netns | wc -l')
  const { taps } = await held()
  if (running !== MANY || namespaces !== MANY || taps !== MANY) {
    throw new Error(`${running} processes, ${namespaces} namespaces, ${taps} devices`)
  }
  const going = performance.now()
  await Promise.all(names.map(name => lab.client(NODE).removeTask(name, true)))
  return [ran - began, performance.now() - going]
}

lab.test(`${MANY} tasks come up and go away, twice, and leave nothing`, async t => {
  await lab.createNetwork('mynet', [NODE], { subnet: '10.7.0.0/20' })
  const before = await kernelState(lab, NODE)
  const emptyKb = await liveMemoryKb(lab, NODE)
  const empty = await held()
  const first = await comeAndGo()
  const betweenKb = await liveMemoryKb(lab, NODE)
  const second = await comeAndGo()
  const after = await until('the daemon has closed what it opened', async () => {
    const now = await held()
    return now.descriptors <= empty.descriptors && now
  })
  for (const [startMs, removeMs] of [first, second]) {
    t.comment(`${MANY} tasks: ${Math.round(startMs)} ms up, ${Math.round(removeMs)} ms down`)
  }
  const afterKb = await liveMemoryKb(lab, NODE)
  t.equal(after.taps, 0)
  t.ok(after.descriptors <= empty.descriptors, `${empty.descriptors} descriptors, then ${after.descriptors}`)
  t.ok(afterKb - betweenKb < GROWTH_KB, `the daemon retains ${emptyKb}, ${betweenKb}, then ${afterKb} KiB`)
  t.same(await awaitKernelState(lab, NODE, before), before)
  t.same(await lab.api(NODE, 'tasks'), [])
  t.equal((await lab.status(NODE)).endpoints.length, 0)
})
