// What the shim of a plain command mounts, and in which order.
import test from 'ava'
import { renderMountList } from './mount-list.ts'
import { inOrder, ownMount } from './own-mounts.ts'
import { withRootfs } from './rootfs.test-kit.ts'

const dataOf = (name: string) => `/tmp/${name}`

test('outer mounts come first, and read-only ones are remounted when all are in place', t => withRootfs({
  "it's here/file": 'text', 'target/file': '', 'target/own/file': '', 'link': { link: 'target' },
}, root => {
  const mounts = inOrder('/', [
    { type: 'bind', source: `${root}/it's here`, target: `${root}/target/own/below`, readOnly: true } as const,
    { type: 'tmpfs', target: `${root}/link/own`, sizeOctets: 4096, mode: 0o755 } as const,
    { type: 'bind', source: `${root}/it's here/file`, target: `${root}/target/file`, propagation: 'rslave' } as const,
  ].map(mount => ownMount(mount, dataOf)))
  t.deepEqual(renderMountList(mounts, true).split('\n'), [
    'open_host',
    `mount_memory ${root}/target/own nosuid,nodev,noexec,mode=755,size=4096`,
    `mount_bind '${root}/it'\\''s here/file' ${root}/target/file rslave`,
    `make_folder ${root}/target/own/below`,
    `mount_bind '${root}/it'\\''s here' ${root}/target/own/below rprivate`,
    'close_host',
    'mount_sysfs',
    `seal ${root}/target/own/below`,
    `seal / /proc /dev ${root}/target/own ${root}/target/file`,
    '',
  ])
}))

test('a directory that lacks a mount point is mirrored once, before anything is mounted', t => withRootfs({
  'a/file': '',
}, root => {
  const mounts = inOrder('/', [`${root}/a/b/c`, `${root}/a/d`, `${root}/e`]
    .map(target => ownMount({ type: 'tmpfs', target }, dataOf)))
  t.deepEqual(renderMountList(mounts, false).split('\n').filter(line => /^(?:mirror|make_)/.test(line)), [
    `mirror ${root}`, `mirror ${root}/a`,
    `make_folder ${root}/e`, `make_folder ${root}/a/d`, `make_folder ${root}/a/b/c`,
  ])
}))
