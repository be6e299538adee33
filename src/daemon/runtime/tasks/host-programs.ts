// Whether the host has the programs that the shell scripts of tasks run. The scripts would only print "not found".
import { isExecutable } from '../../../base/read-file.ts'
import { missingProgram } from '../../../base/requirements.ts'
import { hasNft } from '../../../kernel/firewall/nft.ts'
import { HELPER_PATH } from '../../../kernel/process/launch.ts'
import { hostPath } from './rootfs.ts'

export function hasHostProgram(name: string): boolean {
  if (name === 'nft') return hasNft()
  return `${hostPath()}:${HELPER_PATH}`.split(':').some(directory => isExecutable(`${directory}/${name}`))
}

/** @throws AbsentError that names the package */
export function requireHostPrograms(...names: string[]): void {
  for (const name of names) if (!hasHostProgram(name)) throw missingProgram(name)
}
