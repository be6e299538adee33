// What doctor cannot test on this node because an optional addon is missing. That is a note and not a finding, because
// an installation without a compiler is supported.
import { messageOf } from '../../../base/errors.ts'
import { loadNativePackage } from '../../../kernel/native-package.ts'

const USES = [
  ['raw-socket', 'probing the path MTU'],
  ['cap', 'finding packets that a firewall drops'],
] as const

/** One sentence for each missing addon, with the fix. */
export function untestable(): string[] {
  return USES.flatMap(([addon, use]) => {
    try {
      loadNativePackage(addon, use)
      return []
    } catch (error) {
      return [messageOf(error)]
    }
  })
}
