// How the output of skopeo becomes a digest or a failure. A native test, digests.test.ts, runs the real programs.
import { createHash } from 'node:crypto'
import test from 'ava'
import { missingProgram } from '../../../base/requirements.ts'
import { pullFailure } from './failure.ts'
import { Logins } from './logins.ts'
import { Manifests } from './manifests.ts'
import { type Podman, PodmanError } from './podman.ts'

const APP = 'registry.test/app:1'
const INDEX = '{ "schemaVersion": 2, "manifests": [{ "platform": { "os": "linux", "architecture": "arm64" } }, {}] }\n'
const logged = (level: string, message: string): string =>
  `time="2027-01-04T21:49:12Z" level=${level} msg=${JSON.stringify(message)}`
const failure = (output: string): never => {
  throw new PodmanError(output, [])
}

/** @param resolution what podman prints for a short name */
function manifestsOf(skopeo: (reference: string) => string, resolution = ''): Manifests {
  const podman = {
    authWords: () => [],
    skopeo: async (words: string[]) => skopeo(words.at(-1)!.replace('docker://', '')),
    run: async (_: string[], { onLine }: { onLine: (line: string) => void }) => {
      resolution.split('\n').forEach(onLine)
      failure(resolution)
    },
  } as unknown as Podman
  return new Manifests(podman, new Logins(podman))
}

test('the digest is the hash of exactly the manifest, without the warnings of skopeo', async t => {
  const manifest = (await manifestsOf(() => `${logged('warning', 'slow')}\n${INDEX}`).find(APP))!
  t.deepEqual(manifest.descriptor, { mediaType: 'application/vnd.oci.image.index.v1+json', size: INDEX.length,
    digest: `sha256:${createHash('sha256').update(INDEX).digest('hex')}` })
  t.deepEqual(await manifest.platforms(), [{ architecture: 'arm64', os: 'linux' }])
})

test('it takes a pull without skopeo, for schema 1, and if the output is not the manifest', async t => {
  for (const output of ['{"schemaVersion":1}', `helper: hello\n${INDEX}`, '{"schemaVersion":2,"a":"\ufffd"}']) {
    t.is(await manifestsOf(() => output).find(APP), null)
  }
  const absent = (): never => {
    throw missingProgram('skopeo')
  }
  t.is(await manifestsOf(absent).find(APP), null)
})

test('a short name belongs to the first search registry that has it, and without one to Docker Hub', async t => {
  const skopeo = (reference: string) => reference.startsWith('a.test/') ? failure('manifest unknown') : INDEX
  const repository = async (resolution: string) => (await manifestsOf(skopeo, resolution).find('app:1'))?.repository
  t.is(await repository(['a', 'b', 'c'].map(host => `Trying to pull ${host}.test/app:1...`).join('\n')), 'b.test/app')
  t.is(await repository('Error: short-name "app:1" did not resolve to an alias'), 'docker.io/library/app')
  await t.throwsAsync(repository('Error: short-name resolution enforced'), { message: /enforced/ })
})

test('a failure reads like that of a pull', async t => {
  for (const [cause, reason] of [
    ['reading manifest 1 in registry.test/app: manifest unknown', ''],
    ['errors:\ndenied: no access\n',
      'pull access denied; run `tapmesh login registry.test` on this node or on a manager'],
    ['Get "https://auth.test/token?account=me": EOF', 'Get "https://auth.test/token": EOF'],
  ]) {
    const output = logged('fatal', `Error parsing image name "docker://${APP}": ${cause}`)
    const { message } = await t.throwsAsync(manifestsOf(() => failure(output)).find(APP))
    t.is(pullFailure(APP, message), reason)
  }
})
