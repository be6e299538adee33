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

export function configFileOf({ config: { node, paths }, folder }: TestDaemon): string {
  const file = `${folder}/tapmesh.yaml`
  writeFileSync(file, JSON.stringify({ node: { name: node.name }, paths: { run: paths.run, state: paths.state } }))
  return file
}

export const restore = (daemon: TestDaemon, ...words: string[]) =>
  cli(['restore', '--config', configFileOf(daemon), ...words])
