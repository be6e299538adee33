// podman under the fake kernel, with a registry that has every image. All images have the one program `app`.
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { repositoryOf } from '../../cluster/services/spec/image-names.ts'
import type { Ran } from '../../kernel/process/spawn.ts'

/** The root file system of every image. The host finds these programs, too. */
const ROOT = mkdtempSync(join(tmpdir(), 'tapmesh-image-'))
mkdirSync(join(ROOT, 'bin'))
for (const name of ['app', 'crun', 'podman']) writeFileSync(join(ROOT, 'bin', name), '', { mode: 0o755 })
process.env['PATH'] += `:${ROOT}/bin`
process.on('exit', () => rmSync(ROOT, { recursive: true }))

/** The names of the images in each store. */
const stores = new Map<string, Set<string>>()

const idOf = (name: string): string => createHash('sha256').update(name).digest('hex')
const digestOf = (name: string): string => `${repositoryOf(name)}@sha256:${idOf(idOf(name))}`
const withRegistry = (name: string): string => name.includes('/') ? name : `docker.io/library/${name}`
const factsOf = (name: string) => ({ Id: idOf(name), Names: [name], RepoDigests: [digestOf(name)],
  Created: 1_767_323_045, Size: 3 << 20, Config: { Entrypoint: ['/bin/app'] } })

/** @param words the global options, each with a value, and then the command */
export function runPodman(words: readonly string[]): Ran {
  const store = words[words.indexOf('--root') + 1]!
  if (!stores.has(store)) stores.set(store, new Set())
  mkdirSync(store, { recursive: true })
  const names = stores.get(store)!
  const [command, second] = words.slice(words.findIndex((word, n) => n % 2 === 0 && !word.startsWith('--')))
  const last = words.at(-1)!
  const found = [...names].find(name => [name, idOf(name), digestOf(name)].some(one =>
    one === last || one === withRegistry(last)))
  const done = (output = ''): Ran => ({ exitCode: 0, output })
  switch (command === 'image' ? second : command) {
    case 'pull':
      names.add(found ?? withRegistry(last))
      return done(`Trying to pull ${withRegistry(last)}...\n`)
    case 'load':
      names.add(`localhost/${basename(last, '.tar')}:1`)
      return done(`Loaded image: localhost/${basename(last, '.tar')}:1\n`)
    case 'images': return done(JSON.stringify([...names].map(factsOf)))
    case 'inspect': return found === undefined ? { exitCode: 125, output: `Error: ${last}: image not known` }
      : done(JSON.stringify([factsOf(found)]))
    case 'mount': return done(ROOT)
    case 'rmi':
      names.delete(found!)
      return done()
    default: return done()
  }
}
