// Backs up and restores the daemons of unit tests.
import { writeFileSync } from 'node:fs'
import { cli } from '../../../api/cli/cli.test-kit.ts'
import type { TestDaemon } from '../../../api/server/daemon.test-kit.ts'

/** @returns the path of the archive */
export async function backUp({ folder, socketPath }: TestDaemon, name = 'backup.tar.gz'): Promise<string> {
  const { code, stderr } = await cli(['--socket', socketPath, 'backup', `${folder}/${name}`])
  if (code !== 0) throw new Error(stderr)
  return `${folder}/${name}`
}

/** Runs `tapmesh restore` with the configuration of that daemon. */
export function restore({ config: { node, paths }, folder }: TestDaemon, ...words: string[]) {
  const file = `${folder}/tapmesh.yaml`
  writeFileSync(file, JSON.stringify({ node: { name: node.name }, paths: { run: paths.run, state: paths.state } }))
  return cli(['restore', '--config', file, ...words])
}
