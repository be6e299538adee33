import test from 'ava'
import { redact, withoutPasswords } from '../../../base/redact.ts'
import fc from '../../../base/fast-check.test-kit.ts'
import { mountWarnings } from './mount-warnings.ts'
import { namedVolumesOf } from './mounts.ts'
import { mountOptionsOf, requestedVolumeOptions } from './volume-options.ts'

for (const [options, message] of [
  [{ type: 'tmpfs' }, /is required: what to mount/],
  [{ device: '/a', o: 'bind' }, /is required: a file system type/],
  [{ type: 'tmpfs', device: 'tmpfs', size: '1g' }, /unsupported volume option "size"/],
  [{ type: 'none', device: '/a' }, /requires o=bind/],
  [{ type: 'none', device: './a', o: 'bind' }, /must be an absolute path/],
  [{ type: 'nfs', device: ':/a' }, /needs its server/],
  [{ type: 'fuse.sshfs', device: 'a:/b' }, /needs a mount helper/],
  [{ type: 'ext4', device: '/dev/a', o: 'remount' }, /"remount" is not supported/],
  [{ type: 'ext4', device: '/dev/a\n' }, /control characters/],
] as const) {
  test(`refused: ${JSON.stringify(options)}`, t =>
    t.regex(requestedVolumeOptions.safeParse(options).error!.issues[0]!.message, message))
}

test('a slot stays on its node only for data that is there', t => {
  const pinning = (type: string, o = '') =>
    namedVolumesOf([{ type: 'volume', source: 'v', target: '/v', driverOptions: { type, device: 'a:/b', o } }])[0] ?? null
  t.deepEqual([pinning('nfs'), pinning('cifs'), pinning('tmpfs'), pinning('ext4'), pinning('nfs', 'bind')],
    [null, null, null, 'v', 'v'])
})

test('any password is one option, and is hidden', async t => {
  await fc.assert(fc.property(fc.string(), word => {
    const password = `password=${word.replaceAll(',', ',,')}x`
    const o = `user=a,${password},ro`
    t.deepEqual(mountOptionsOf({ type: 'cifs', device: '//a/b', o }), ['user=a', password, 'ro'])
    t.is(withoutPasswords(o), 'user=a,password=********,ro')
    t.deepEqual(redact({ o }), { o: 'user=a,password=********,ro' })
  }))
})

test("mounts below Docker's data directory, or of the directory of its socket, get a warning", t => {
  const warned = (source: string) => mountWarnings([{ type: 'bind', source }]).length
  t.deepEqual(['/var/lib/docker/', '/var/lib//docker/volumes', '/var/lib/dockerd', '/var/lib'].map(warned), [1, 1, 0, 0])
  t.is(warned('/var/run/'), 1)
})
