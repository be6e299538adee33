// The archive of `tapmesh report`: text files in one directory, as a gzipped tar.
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { type TarEntry, tarOf } from './tar.ts'

const NAME = 'tapmesh-report'
const FILE_MODE = 0o600
const FOLDER_MODE = 0o700
const ABOUT = `This is a tapmesh diagnostic report.

findings.txt   findings of tapmesh doctor on all nodes; findings.json also lists every check
tables/        the cluster tables
NODE/          status, counters, settings, log, routes and firewall rules of each node

Review it before you share it. It contains the names of hosts, networks, services and programs, and IP addresses.
It contains no keys, tokens, secrets, configs, environment variable values, label values or task output.
`

/** Text by path, such as "node1/log.txt", at most one directory deep. */
export type ReportFiles = Readonly<Record<string, string>>

export function reportArchive(files: ReportFiles): Promise<Buffer> {
  const folders = Object.keys(files).filter(path => path.includes('/')).map(path => `${NAME}/${path.split('/')[0]}`)
  const owner = { uid: 0, gid: 0 }
  return promisify(gzip)(tarOf([
    ...[NAME, ...new Set(folders)].map((path): TarEntry => ({ ...owner, path, mode: FOLDER_MODE, content: null })),
    ...Object.entries({ 'README.txt': ABOUT, ...files }).map(([path, text]): TarEntry =>
      ({ ...owner, path: `${NAME}/${path}`, mode: FILE_MODE, content: Buffer.from(text) })),
  ]))
}

/**
 * Truncates a file of a report.
 * @param isTail keep the end instead of the start
 */
export function cut(text: string, lettersMax: number, isTail = false): string {
  if (text.length <= lettersMax) return text
  const note = `[${text.length - lettersMax} characters truncated]\n`
  return isTail ? note + text.slice(-lettersMax) : `${text.slice(0, lettersMax)}\n${note}`
}
