// Conversations of every kind stay open while a cluster of the previous release is upgraded node by node. New
// conversations from their ports do not break them afterward.
import { Lab, useLab } from '../harness/lab.ts'
import { PREVIOUS_RELEASE, useRelease } from '../harness/release.ts'
import type { Conversation } from './conversation.ts'
import { LAB_OPTIONS, Site } from './site.ts'
import { Traffic } from './traffic.ts'
import { assertNoFault } from './verdict.ts'

const SEED = Number(process.env['CONVERSATION_SEED'] ?? 1)

const lab = useLab({ ...LAB_OPTIONS, needs: { ...LAB_OPTIONS.needs, commit: PREVIOUS_RELEASE } })
const old = new Lab({ ...LAB_OPTIONS, tree: useRelease(lab.lacks === false, 1, PREVIOUS_RELEASE) })
const site = new Site(lab)

lab.test(`an upgrade from ${PREVIOUS_RELEASE} breaks no conversation with seed ${SEED}`, async t => {
  await site.build(old)
  const traffic = new Traffic(site, SEED)
  let held: Conversation[] = []
  try {
    for (const node of lab.nodes) {
      await traffic.hold()
      await site.handOver(node)
      await traffic.untilAllRespond()
    }
    held = [...traffic.conversations.all]
    await traffic.collide()
  } finally {
    await traffic.stop()
    assertNoFault(t, traffic.conversations)
  }
  t.same(held.filter(({ outcome }) => outcome !== 'complete').map(String), [])
})
