// The two files that connect a container runtime to tapmesh: the plugin script and the network configuration list.
import { randomUUID } from 'node:crypto'
import { accessSync, constants, lstatSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import type { Command } from 'commander'
import { replaceFile, syncDirectory } from '../../../base/atomic-files.ts'
import { AbsentError, ConfigError, messageOf } from '../../../base/errors.ts'
import { listOrEmpty } from '../../../base/read-file.ts'
import { type Fields, listIn, parseFields } from '../../engines/input.ts'

export const PLUGIN_NAME = 'tapmesh'
export const CONFIG_NAME = '10-tapmesh.conflist'

export type Directories = Readonly<{ binDir: string; confDir: string }>
export type ConfigList = Fields & Readonly<{ plugins: readonly Fields[] }>

export function addDirectoryOptions(command: Command): void {
  command
    .option('--bin-dir <directory>', "the runtime's directory of CNI plugins", '/opt/cni/bin')
    .option('--conf-dir <directory>', "the runtime's directory of CNI configurations", '/etc/cni/net.d')
}

/** @throws AbsentError unless files can be created in the directory */
export function checkDirectory(path: string, option: string): void {
  try {
    accessSync(`${resolve(path)}/`, constants.W_OK)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    const problem = code === 'ENOENT' ? `does not exist; run \`mkdir -p ${path}\``
      : code === 'ENOTDIR' ? 'is not a directory; replace it with one'
      : code === 'EACCES' ? 'is not writable; run this command as root' : `is not writable (${code}); make it writable`
    throw new AbsentError(`CNI directory ${path} ${problem}, or specify the runtime's directory with ${option}`)
  }
}

/**
 * A single network configuration is returned as a list of one plugin.
 * @returns null if there is no such file
 * @throws ConfigError
 */
export function readConfigList(path: string): ConfigList | null {
  if (statSync(path, { throwIfNoEntry: false }) === undefined) return null
  try {
    const config = parseFields(readFileSync(path, 'utf8'), 'its content')
    const plugins = 'plugins' in config ? listIn(config, 'plugins') : [config]
    if (plugins.every(one => typeof (one as Fields | null)?.['type'] === 'string')) {
      return { ...config, plugins: plugins as Fields[] }
    }
    throw new Error('a plugin has no "type"')
  } catch (error) {
    throw new ConfigError(`cannot use ${path}: ${messageOf(error)}; correct or remove the file`)
  }
}

export const isTapmesh = (plugin: Fields): boolean => plugin['type'] === PLUGIN_NAME

/** The tapmesh network that a configuration attaches containers to. */
export function networkIn(config: ConfigList): string | undefined {
  const plugin = config.plugins.find(isTapmesh)
  const network = plugin && (plugin['network'] || config['name'])
  return typeof network === 'string' ? network : undefined
}

/** The other configurations that a runtime would load, in its order. `config` is null for an invalid one. */
export function otherConfigs(confDir: string): { name: string; config: ConfigList | null }[] {
  return listOrEmpty(confDir).filter(name => name !== CONFIG_NAME && /\.(?:conf|conflist|json)$/.test(name)).sort()
    .map(name => {
      try {
        return { name, config: readConfigList(join(confDir, name)) }
      } catch {
        return { name, config: null }
      }
    })
}

/** Replaces a file atomically, also if several processes do. Runtimes reload on any write, so an equal file stays. */
export function installFile(path: string, text: string, mode: number): void {
  const old = lstatSync(path, { throwIfNoEntry: false })
  if (old?.isFile() && (old.mode & mode & 0o700) === (mode & 0o700) && readFileSync(path, 'utf8') === text) return
  const staged = `${path}.${randomUUID()}`
  try {
    replaceFile(dirname(path), { name: basename(staged), text, mode })
    renameSync(staged, path)
    syncDirectory(dirname(path))
  } catch (error) {
    rmSync(staged, { force: true })
    throw new AbsentError(`cannot write ${path}: ${messageOf(error)}; correct that and run this command again`)
  }
}
