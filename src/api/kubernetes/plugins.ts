// Provides the standard CNI plugins that the host lacks, from the image. Each is a script that runs the plugin with the
// image's C library, because the host's may be older.
import { existsSync, lstatSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { installFile } from '../cli/cni/files.ts'
import { copyProgram } from './program.ts'

const PLUGINS = ['loopback', 'portmap']
const HEADER = '#!/bin/sh\n# Written by the tapmesh DaemonSet, because this host lacked the plugin.\n'
const SCRIPT_BYTES_MAX = 4096

export type PluginPaths = Readonly<{
  /** In the image: the plugins, their libraries and the loader. */
  source: string
  /** On the host, for the copy of `source`. */
  copies: string
  bin: string
}>

/** An image from an earlier Containerfile has none. */
export async function installPlugins({ bin, copies, source }: PluginPaths): Promise<void> {
  const names = PLUGINS.filter(name => isOurs(join(bin, name)) !== false)
  if (names.length === 0 || !existsSync(source)) return
  const copy = await copyProgram(source, copies)
  const loader = readdirSync(copy).find(name => name.startsWith('ld-'))
  for (const name of names)
    installFile(join(bin, name), `${HEADER}exec ${copy}/${loader} --library-path ${copy} ${copy}/${name} "$@"\n`, 0o755)
}

export function removePlugins({ bin }: PluginPaths): void {
  for (const name of PLUGINS) if (isOurs(join(bin, name))) rmSync(join(bin, name))
}

/** Undefined if there is no such file. A link is the host's, even if its target is not visible in this container. */
function isOurs(path: string): boolean | undefined {
  const file = lstatSync(path, { throwIfNoEntry: false })
  return file && file.isFile() && file.size <= SCRIPT_BYTES_MAX && readFileSync(path, 'utf8').startsWith(HEADER)
}
