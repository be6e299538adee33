// The Debian versions of successive builds, in the order that dpkg gives them.
import { spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { ScratchRepository } from '../../src/base/scratch-repository.test-kit.ts'
import { debianVersion } from './build-version.ts'

const at = (minute: number): Date => new Date(Date.UTC(2030, 0, 2, 3, minute))

function commitAt(repository: ScratchRepository, minute: number, version: string): string {
  repository.env['GIT_COMMITTER_DATE'] = at(minute).toISOString()
  return repository.commit({ 'package.json': JSON.stringify({ version }), 'code': '' }).slice(0, 8)
}

test('a development build names its commit, and a release has the plain version', t => {
  const repository = new ScratchRepository(t)
  const commit = commitAt(repository, 4, '0.2.0-dev')
  t.is(debianVersion(repository.root, at(9)), `0.2.0~dev.20300102030400.1+g${commit}`)
  repository.write({ code: 'changed' })
  t.is(debianVersion(repository.root, at(9)), `0.2.0~dev.20300102030900.1+g${commit}.dirty`)
  commitAt(repository, 10, '0.2.0')
  t.is(debianVersion(repository.root, at(11)), '0.2.0')
})

test('without git, a development build has the time of the build', t => {
  const repository = new ScratchRepository(t)
  commitAt(repository, 4, '0.2.0-dev')
  rmSync(join(repository.root, '.git'), { recursive: true })
  t.is(debianVersion(repository.root, at(9)), '0.2.0~dev.20300102030900')
  repository.write({ 'package.json': '{ "version": "0.2.0" }' })
  t.is(debianVersion(repository.root, at(9)), '0.2.0')
})

const withDpkg = spawnSync('dpkg', ['--version']).status === 0 ? test : test.skip

withDpkg('dpkg takes each later build for an upgrade', t => {
  const repository = new ScratchRepository(t)
  const versions = ['0.1.0']
  const build = (minute: number): number => versions.push(debianVersion(repository.root, at(minute)))
  for (const [minute, version] of [[0, '0.2.0-dev'], [10, '0.2.0'], [20, '0.2.1-dev']] as const) {
    // A rebase makes several commits in one second.
    for (let count = version.endsWith('dev') ? 3 : 1; count > 0; count--) {
      commitAt(repository, minute, version)
      build(minute)
    }
    repository.write({ code: 'changed' })
    for (const later of [0, 1, 2]) build(minute + later)
  }
  versions.push('0.2.1')
  for (const [index, later] of versions.slice(1).entries()) {
    const comparison = [versions[index]!, 'lt', later]
    const { status, stderr } = spawnSync('dpkg', ['--compare-versions', ...comparison], { encoding: 'utf8' })
    t.deepEqual([status, stderr], [0, ''], comparison.join(' '))
  }
})
