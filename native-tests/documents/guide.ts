// What the tests of the guides for services and networks share.
import { dirname } from 'node:path'
import type { Placeholders } from '../harness/examples.ts'
import type { Lab } from '../harness/lab.ts'
import type { Page } from '../harness/pages.ts'
import { removeObjects } from '../harness/reset.ts'

const VARYING: Placeholders = [
  // Otherwise the harness takes the name of a stack's service for a generated one, and does not compare it.
  [/(?<=\b(?:blog|shop|edge|legacy))_/g, '-'],
  [/\b10\.0\.\d+\.\d+/g, '10.0.0.2'],
  [/\bpid \d+/g, 'PID'],
  // The wording of curl's errors depends on its version.
  [/(?<=^curl: \(\d+\)).*/g, ''],
]

/**
 * Commands that are safe to repeat: clients, listings, and a removal that fails until every node's tasks have ended.
 */
const RETRIED = new RegExp(
  String.raw`^(?:dig|docker node ls|tapmesh (?:doctor|flows|logs|top|run --rm|exec \S+ -- cat|network rm`
    + String.raw`|stack services|policy (?:ls|connections|suggest))) ?`,
)

/** A page of docs/how-to that starts without the objects of other pages. */
export function guide(name: string, { setUp, varying = [] }: Pick<Page, 'setUp' | 'varying'> = {}): Page {
  return {
    path: `docs/how-to/${name}.md`,
    retried: RETRIED,
    varying: [...varying, ...VARYING],
    setUp: async lab => {
      await removeObjects(lab)
      await setUp?.(lab)
    },
  }
}

/**
 * Gives every node the programs and files that a guide expects there, without changing the machine.
 * @param files the source of each path below /usr
 */
export async function install(lab: Lab, files: Readonly<Record<string, string>>): Promise<void> {
  const links = Object.entries(files).map(([path, source]) => `mkdir -p .${dirname(path)}; ln -s '${source}' .${path}`)
  for (const node of lab.nodes) {
    await lab.sh(node, `cd "$(mktemp -d /run/installed.XXXXXX)"; ${links.join('; ')}
      mount -t overlay -o lowerdir=usr:/usr overlay /usr`)
  }
}
