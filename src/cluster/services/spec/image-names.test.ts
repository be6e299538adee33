// Valid and invalid image names, and their parts.
import test from 'ava'
import { digestOf, isImageName, isSurelyImage, repositoryOf, withDigest, withTag } from './image-names.ts'

const DIGEST = `sha256:${'0f'.repeat(32)}`
const names: [name: string, isSure: boolean, repository: string, tagged: string][] = [
  ['nginx', false, 'nginx', 'nginx:latest'],
  ['someone/app', false, 'someone/app', 'someone/app:latest'],
  ['nginx:1.27-alpine', true, 'nginx', 'nginx:1.27-alpine'],
  ['quay.io/a/b', true, 'quay.io/a/b', 'quay.io/a/b:latest'],
  ['localhost/app', true, 'localhost/app', 'localhost/app:latest'],
  ['registry:5000/app', true, 'registry:5000/app', 'registry:5000/app:latest'],
  ['registry:5000/a/b:2', true, 'registry:5000/a/b', 'registry:5000/a/b:2'],
  [`nginx@${DIGEST}`, true, 'nginx', `nginx@${DIGEST}`],
]
for (const [name, isSure, repository, tagged] of names) {
  test(`valid image name: ${name}`, t => {
    t.true(isImageName(name))
    t.is(isSurelyImage(name), isSure)
    t.is(repositoryOf(name), repository)
    t.is(withTag(name), tagged)
  })
}

for (const word of ['', '-q', '--all', '/bin/sh', './app', 'a b', 'a:b:c', 'app@sha256:12', 'a//b', 'a'.repeat(600), 'a\nb']) {
  test(`invalid image name: ${JSON.stringify(word.slice(0, 20))}`, t => t.false(isImageName(word)))
}

test('the digest is shown after the familiar name', t => {
  t.is(withDigest('app:1', { reference: `registry:5000/app@${DIGEST}` }), `app:1@${DIGEST}`)
  t.is(withDigest('app:1', { reference: 'localhost/app:1' }), 'app:1')
  t.is(digestOf('app:1'), '')
})
