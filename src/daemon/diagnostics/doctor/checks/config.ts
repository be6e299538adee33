// A configuration file that has become invalid since the daemon started, so that the next start would fail.
import { statSync } from 'node:fs'
import { ConfigError } from '../../../../base/errors.ts'
import { DEFAULT_CONFIG_PATH, loadConfig } from '../../../common/config.ts'
import { type Check, described, findingsOf } from '../check.ts'

const NAME = 'config'

export const config: Check = {
  ...described(NAME),
  run: async parts => {
    const { path } = parts.config
    // Reading a pipe a second time would block the daemon.
    if (isSpecialFile(path ?? DEFAULT_CONFIG_PATH)) return { notTested: 'the configuration is not in a regular file' }
    try {
      loadConfig(path)
      return []
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error
      return findingsOf(NAME, parts, [{
        text: `the next start of the daemon would fail: ${error.message}`,
        mend: `tapmesh daemon --check${path === undefined ? '' : ` --config ${path}`}   # after correcting the file`,
      }])
    }
  },
}

function isSpecialFile(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false })
  return stats !== undefined && !stats.isFile() && !stats.isDirectory()
}
