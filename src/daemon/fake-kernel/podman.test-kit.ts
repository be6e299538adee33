// podman under the fake kernel, with a registry that has every image. All images have the one program `app`.
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { readOrEmpty } from '../../base/read-file.ts'
import { repositoryOf } from '../../cluster/services/spec/image-names.ts'
import type { Ran } from '../../kernel/process/spawn.ts'

/** The root file system of every image. The host finds these programs, too. */
const ROOT = mkdtempSync(join(tmpdir(), 'tapmesh-image-'))
mkdirSync(join(ROOT, 'bin'))
for (const name of ['app', 'crun', 'podman', 'skopeo']) writeFileSync(join(ROOT, 'bin', name), '', { mode: 0o755 })
process.env['PATH'] += `:${ROOT}/bin`
process.on('exit', () => rmSync(ROOT, { recursive: true }))

type Image = { Id: string; Names: string[]; RepoDigests: string[] }
const stores = new Map<string, Set<Image>>()

const idOf = (name: string): string => createHash('sha256').update(name).digest('hex')
const digestOf = (name: string): string => `${repositoryOf(name)}@sha256:${idOf(idOf(name))}`
const withRegistry = (name: string): string => name.includes('/') ? name : `docker.io/library/${name}`
/** What the image "labeled" has besides, by tag or by digest. */
const LABELED = { Labels: { 'role': 'backup', 'tapmesh.docker-api': 'full', 'long': 'x'.repeat(20_000) },
  ExposedPorts: { '80/tcp': {} }, Cmd: ['serve'], Env: ['GONE=1', 'KEPT=1'] }
const factsOf = (image: Image) => ({ ...image, Created: 1_767_323_045, Size: 3 << 20,
  Config: { Entrypoint: ['/bin/app'], ...image.Names.some(name => /\/labeled[:@]/.test(name)) && LABELED } })

/** Every image has an index of its own, but the registry down.test is unreachable. */
export function runSkopeo(words: readonly string[]): Ran {
  if (words.at(-1)!.startsWith('docker://down.test/')) return { exitCode: 1, output: 'connection refused' }
  const manifests = [{ digest: `sha256:${idOf(words.at(-1)!)}`, platform: { architecture: 'amd64', os: 'linux' } }]
  return { exitCode: 0, output: JSON.stringify({ schemaVersion: 2, manifests }) }
}

/**
 * A saved archive is the list of its names. The registry gone.test has no image.
 * @param words the global options, each with a value, and then the command
 */
export function runPodman(words: readonly string[]): Ran {
  const store = words[words.indexOf('--root') + 1]!
  if (!stores.has(store)) stores.set(store, new Set())
  mkdirSync(store, { recursive: true })
  const images = stores.get(store)!
  const [command, second] = words.slice(words.findIndex((word, n) => n % 2 === 0 && !word.startsWith('--')))
  const last = words.at(-1)!
  const find = (name: string) => [...images].find(({ Id, Names, RepoDigests }) =>
    [Id, `sha256:${Id}`, ...Names, ...RepoDigests].some(one => one === name || one === withRegistry(name)))
  const add = (name: string, Names = [name]): string => {
    const image = find(name) ?? { Id: idOf(name), Names, RepoDigests: Names.map(digestOf) }
    images.add(image)
    return image.Id
  }
  const found = find(last)
  const untag = () => found?.Names.splice(found.Names.indexOf(last), 1)
  const done = (output = ''): Ran => ({ exitCode: 0, output })
  switch (command === 'image' ? second : command) {
    case 'pull':
      if (words.includes('--cert-dir')) return { exitCode: 125, output: `Trying to pull ${withRegistry(last)}...\n` }
      if (last.startsWith('gone.test/')) return { exitCode: 125, output: 'Error: manifest unknown' }
      return done(`Trying to pull ${withRegistry(last)}...\n${found?.Id ?? add(withRegistry(last))}\n`)
    case 'load': {
      const names = (readOrEmpty(last) || `localhost/${basename(last, '.tar')}:1`).split(',')
      for (const name of names) add(name)
      return done(`Loaded image: ${names.join()}\n`)
    }
    case 'save':
      writeFileSync(words[words.indexOf('-o') + 1]!, words.slice(words.indexOf('--') + 1).join())
      return done()
    case 'import': return done(`sha256:${add(last, [])}\n`)
    case 'tag':
      untag()
      find(words.at(-2)!)!.Names.push(last)
      return done()
    case 'history': return done(JSON.stringify([{ id: last, CreatedBy: 'COPY app /bin', size: 3 << 20 }]))
    case 'images': return done(JSON.stringify([...images].map(factsOf)))
    case 'inspect': return found === undefined ? { exitCode: 125, output: `Error: ${last}: image not known` }
      : done(JSON.stringify([factsOf(found)]))
    case 'mount': return done(ROOT)
    case 'rmi':
      if (found?.Id === last) images.delete(found)
      else untag()
      return done()
    default: return done()
  }
}
