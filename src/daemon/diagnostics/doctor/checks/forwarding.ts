// Whether the host forwards tapmesh's packets, and whether tapmesh keeps it from forwarding those of another program.
import { messageOf } from '../../../../base/errors.ts'
import { plural } from '../../../../base/text.ts'
import { listNft } from '../../../../kernel/firewall/nft.ts'
import { FORWARDING_TABLES } from '../../../network/host/forwarding-plan.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'

const NAME = 'forwarding'

export const forwarding: Check = {
  ...described(NAME),
  run: async parts => {
    const { reconciler, state } = parts
    const failures = reconciler.failures.filter(({ feature }) => feature === 'forwarding')
    const problems = [...Map.groupBy(failures, ({ family }) => family)].map(([family, [first]]): Problem => ({
      text: `cannot set up IPv${family} forwarding: ${messageOf(first!.error)}`,
      mend: 'tapmesh host plan   # shows what is missing; the daemon retries until the cause is fixed',
    }))
    const dropped = state.ipv6Forwarding?.isGlobal === true ? await droppedPackets() : 0
    return findingsOf(NAME, parts, [...problems, ...dropped === 0 ? [] : [maskedRouter(dropped)]])
  },
}

/** Another program cannot distinguish this setting from one that forwards everything. */
function maskedRouter(dropped: number): Problem {
  return {
    severity: 'warning',
    text:
      `table ${FORWARDING_TABLES[6].label} has dropped ${plural(dropped, 'packet')} of other programs or hosts: this `
      + 'kernel forwards IPv6 only globally, so tapmesh has enabled that for its own traffic alone',
    mend: 'sysctl -w net.ipv6.conf.all.forwarding=1   # only if this host is to route IPv6; it lifts the limit',
  }
}

async function droppedPackets(): Promise<number> {
  const { family, name } = FORWARDING_TABLES[6]
  const entries = await listNft('table', family, name).catch(() => [])
  return entries.flatMap(({ rule }) => (rule as { expr: { counter?: { packets: number } }[] } | undefined)?.expr ?? [])
    .reduce((sum, { counter }) => sum + (counter?.packets ?? 0), 0)
}
