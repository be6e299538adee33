// What the tests of tunnel GSO share. On a kernel without it, they check that the sockets carry the traffic.
import type { Test } from 'tap'
import { sized } from '../../src/base/sizes.test-kit.ts'
import type { Lab } from '../harness/lab.ts'
import { download, streamHash } from '../harness/stream-server.ts'
import { until } from '../harness/wait.ts'

export const BYTES = sized(4_000_000, 10_000_000)
const HASH = streamHash(BYTES)

export async function hasTunnelGso(lab: Lab): Promise<boolean> {
  return (await lab.status('node1')).plane.tunnelGso!.unavailable !== 'requires Linux 6.17 or later'
}

/** Downloads from a task on node1, and checks the bytes. Returns the frames that node1 sent through tm-gso. */
export async function framesThroughTun(lab: Lab, where: string, url: string, bytes = BYTES): Promise<number> {
  const before = await lab.count('node1', 'frames.tunnel_gso')
  const hash = await download(lab, where, url, bytes)
  if (hash !== (bytes === BYTES ? HASH : streamHash(bytes))) throw new Error(`${url} arrived damaged in ${where}`)
  return await lab.count('node1', 'frames.tunnel_gso') - before
}

/** A download can end before the probe does, so this repeats it. */
export async function checkUsesTun(t: Test, lab: Lab, where: string, url: string): Promise<void> {
  if (!await hasTunnelGso(lab)) return void t.equal(await framesThroughTun(lab, where, url), 0)
  t.ok(await until('a download uses tm-gso', async () => await framesThroughTun(lab, where, url) > 0))
}

/** Waits until the status of node1 gives this reason, calling `send` meanwhile. */
export async function untilReason(lab: Lab, address: string, reason: RegExp, send?: () => Promise<unknown>,
): Promise<void> {
  await until(`the reason for ${address} is ${reason}`, async () => {
    await send?.()
    const { peers } = (await lab.status('node1')).plane.tunnelGso!
    return !await hasTunnelGso(lab) || peers.some(peer => peer.address === address && reason.test(peer.reason))
  })
}
