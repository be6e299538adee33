// What the tests of the guides share.
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { untilEqual } from '../harness/cluster.ts'
import type { Placeholders } from '../harness/examples.ts'
import { type Lab, ROOT } from '../harness/lab.ts'
import { type Page, sequelOf } from '../harness/pages.ts'
import { untilSame } from '../harness/until-same.ts'
import { stateOfLab } from './lab-state.ts'

/** Unpacked by scripts/setup --full. */
export const DATABASES = join(ROOT, 'node_modules', '.databases')

const VARYING: Placeholders = [
  // Otherwise the harness takes the name of a stack's service for a generated one, and does not compare it.
  [/(?<=\b(?:blog|shop|edge|legacy|notes|kv|sql))_/g, '-'],
  [/\b10\.0\.\d+\.\d+/g, '10.0.0.2'],
  [/\bpid \d+/g, 'PID'],
  // The wording of curl's errors depends on its version.
  [/(?<=^curl: \(\d+\)).*/g, ''],
]

/**
 * Commands that are safe to repeat: clients, listings, and a removal that fails until every node's tasks have ended.
 */
const RETRIED = new RegExp(
  String.raw`^(?:dig|docker (?:node ls|compose logs)|tapmesh (?:doctor|flows|logs|top|run --rm|exec \S+ -- cat`
    + String.raw`|network rm|volume ls|stack services|policy (?:ls|connections|suggest))) ?`,
)

/** A page of docs/how-to, and its sequel if it has one. Together they must leave the lab as they found it. */
export function guide(name: string, { check, setUp, varying = [], ...options }: Partial<Page> = {}): Page {
  let before: string[] = []
  return {
    path: `docs/how-to/${name}.md`,
    sequel: existsSync(join(ROOT, sequelOf(name))) ? sequelOf(name) : undefined,
    retried: RETRIED,
    varying: [...varying, ...VARYING],
    ...options,
    setUp: async lab => {
      await setUp?.(lab)
      await untilEqual(lab)
      before = await stateOfLab(lab)
    },
    check: async (t, lab) => {
      await untilSame(t, 'the guide has cleaned up', () => stateOfLab(lab), before)
      await check?.(t, lab)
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

/** Does what Debian's packages of a database do on every node, without changing the machine. */
export async function installDatabase(lab: Lab, user: string, directory: string): Promise<void> {
  for (const node of lab.nodes) {
    await lab.sh(node,
      `[ ! -d '${DATABASES}' ] || { cd '${DATABASES}'; mount -t overlay -o lowerdir=usr:/usr overlay /usr; }
      id ${user} || useradd -r -U ${user}
      install -d -o ${user} -g ${user} ${directory}`)
  }
}
