// Volumes with driver options, with the child processes that would mount them replaced.
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { ownMount } from '../tasks/own-mounts.ts'
import { inRoot, resolveProgram } from '../tasks/rootfs.ts'
import { fstabLine, withServerAddress } from './mount-commands.ts'
import { MountedVolumes } from './mounted.ts'
import { Volumes } from './volumes.ts'

const NFS = { type: 'nfs', device: ':/export', o: 'addr=nas' }
const CIFS = { type: 'cifs', device: '//nas/a b', o: 'password=x,,y,ro' }

function partsOf(t: ExecutionContext) {
  const run = mkdtempSync(join(tmpdir(), 'tapmesh-volumes-'))
  t.teardown(() => rmSync(run, { recursive: true, force: true }))
  return { config: { node: { name: 'node1' }, paths: { run, state: `${run}/state` } }, state: memoryState() }
}

test('tasks wait together for a server that does not respond, and other volumes do not wait', async t => {
  const dead = Promise.withResolvers<void>()
  const types: string[] = []
  const mounted = new MountedVolumes(partsOf(t), () => null, async () => ({
    mountVolume: async (_: string, { type }: typeof NFS) => {
      types.push(type)
      if (type === 'nfs') await dead.promise
    },
  }))
  const waiting = [mounted.hold('a', NFS), mounted.hold('a', NFS)]
  const other = await mounted.hold('b', CIFS)
  dead.reject(new Error('no response'))
  for (const hold of waiting) {
    await t.throwsAsync(hold, { message: /^cannot mount volume "a" \(type nfs, device :\/export\) on node1: no response;/ })
  }
  t.deepEqual(types, ['nfs', 'cifs'])
  await until(() => !existsSync(mounted.pointOf('a', NFS)), 'the mount point is removed')
  await mounted.sweep()
  t.true(existsSync(other.point), 'it is held')
  other.release()
  await until(() => !existsSync(other.point), 'the mount point is removed')
})

test('the daemon does not access a mounted volume', t => {
  const { run } = partsOf(t).config.paths
  mkdirSync(`${run}/box`)
  const mounts = [ownMount({ type: 'volume', source: 'a', target: '/data', mountPoint: run }, name => name)]
  t.is(inRoot(`${run}/box`, '/data/box', mounts), null)
  t.is(resolveProgram('./start', { root: `${run}/box`, workdir: '/data/app', path: '', mounts }), '/data/app/start')
})

test('only a service changes the options of a volume, and never those of a plain one', async t => {
  const volumes = new Volumes(partsOf(t))
  await volumes.create({ name: 'plain', labels: {} }, false, 0)
  t.is((await volumes.create({ name: 'share', labels: {}, options: CIFS }, false, 0)).options!.o, 'password=********,ro')
  t.deepEqual(volumes.optionsFor('share', undefined, false), CIFS)
  await t.throwsAsync(volumes.create({ name: 'share', labels: {}, options: NFS }, false, 0), { code: 'TM_CONFLICT' })
  t.throws(() => volumes.optionsFor('share', NFS, false), { message: /exists on node1 with other driver options/ })
  t.throws(() => volumes.optionsFor('plain', NFS, true), { message: /exists on node1 without driver options/ })
  t.is(volumes.optionsFor('share', NFS, true), NFS)
  await volumes.settleFor({ mounts: [{ type: 'volume', source: 'share', driverOptions: NFS }] }, new Map())
  t.deepEqual(volumes.get('share').options, NFS)
})

test('the kernel gets the address of the server', async t => {
  const line = async (options: typeof NFS) => fstabLine('/m', await withServerAddress(options,
    async host => host === 'nas' ? { address: '10.0.0.9' } : Promise.reject(new Error('ENOTFOUND'))))
  t.is(await line(NFS), ':/export /m nfs addr=10.0.0.9 0 0\n')
  t.is(await line({ type: 'nfs4', device: '[fd00::1]:/a', o: 'soft' }), '[fd00::1]:/a /m nfs4 addr=fd00::1,soft 0 0\n')
  t.is(await line(CIFS), '//nas/a\\040b /m cifs addr=10.0.0.9,password=x,,y,ro 0 0\n')
  await t.throwsAsync(line({ ...NFS, o: 'addr=other' }), { message: 'cannot resolve the server "other": ENOTFOUND' })
})
