// Random TCP and UDP conversations from few ports, while services, containers and daemons change. None may break or stall
// unless its own server was stopped. native-tests/README.md lists the variables.
import { makeRandom } from '../../src/base/prng.ts'
import { useLab } from '../harness/lab.ts'
import { CONTAINERS, LAB_OPTIONS, SERVICES, Site } from './site.ts'
import { shuffled, Traffic } from './traffic.ts'
import { assertNoFault } from './verdict.ts'

const SEED = Number(process.env['CONVERSATION_SEED'] ?? 1)
const KINDS = new RegExp(process.env['CONVERSATION_KINDS'] ?? '.')

/** Runs whole rounds of changes, at least one, until the time is over. */
export function testRandomConversations(defaultSeconds: number): void {
  const seconds = Number(process.env['CONVERSATION_SECONDS'] ?? defaultSeconds)
  const lab = useLab(LAB_OPTIONS)
  const site = new Site(lab)

  const changesOf = (round: number): (() => Promise<void>)[] => [
    () => site.scale(),
    ...SERVICES.map(name => () => site.update(name)),
    ...CONTAINERS.map((container, n) => () => site.restart(container, (round + n) % 2 === 0 ? 'restart' : 'crash')),
    () => site.handOver(lab.nodes[round % 2]!),
  ]

  lab.test(`no conversation breaks with seed ${SEED}`, async t => {
    await site.build(lab)
    const random = makeRandom(~SEED)
    const traffic = new Traffic(site, SEED)
    const endMs = performance.now() + seconds * 1000
    let round = SEED
    traffic.startRandom(KINDS)
    try {
      do {
        for (const change of shuffled(random, changesOf(round++))) await change()
      } while (performance.now() < endMs && site.journal.faults.length === 0)
    } finally {
      await traffic.stop()
      assertNoFault(t, traffic.conversations)
    }
  })
}
