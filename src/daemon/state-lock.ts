// The lock that keeps a daemon, a restore and the commands for a stopped daemon from using the state at the same time.
import { ConfigError } from '../base/errors.ts'
import { closeDescriptor } from '../kernel/descriptor.ts'
import { tryLockDirectory } from '../kernel/file-lock.ts'
import { finishRestore } from './store/restored.ts'

/** Also finishes a restore that was interrupted. */
export function lockState(path: string): Readonly<{ stop(): void }> {
  const lock = tryLockDirectory(path)
  if (lock === null) {
    throw new ConfigError(`paths.state (${path}) is in use by another daemon or by \`tapmesh restore\``, { path })
  }
  try {
    finishRestore(path)
  } catch (error) {
    closeDescriptor(lock)
    throw error
  }
  return { stop: () => closeDescriptor(lock) }
}
