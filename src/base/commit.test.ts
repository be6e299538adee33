// Finding the commit of a checkout, with real repositories.
import { join } from 'node:path'
import test from 'ava'
import { commitOf } from './commit.ts'
import { ScratchRepository } from './scratch-repository.test-kit.ts'

test('a checkout has a commit, which changes to tracked files mark as dirty', t => {
  const repository = new ScratchRepository(t)
  t.is(commitOf(repository.root), null, 'before the first commit')
  const commit = repository.commit({ a: '1' }).slice(0, 8)
  repository.write({ untracked: '' })
  t.is(commitOf(repository.root), commit)
  repository.write({ a: '22' })
  t.is(commitOf(repository.root), `${commit}-dirty`)
})

test('a tree inside another repository does not report the commit of that repository', t => {
  const repository = new ScratchRepository(t)
  repository.commit({ 'vendor/tapmesh/package.json': '{}' })
  t.is(commitOf(join(repository.root, 'vendor/tapmesh')), null)
})
