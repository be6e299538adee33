import test from 'ava'
import { check } from '../http/http.ts'
import { taskRun } from './schema.ts'
import { serviceCreate } from './service.ts'

const task = { networks: [{ network: 'a' }], command: ['x'] }

test('targets are normalized, and unspecified fields stay absent', t => {
  const { mounts } = check(taskRun, { ...task, mounts: [{ target: '/a//b/../c/' }] }) as { mounts: unknown }
  t.deepEqual(mounts, [{ type: 'volume', target: '/a/c' }])
})

test('a volume name may contain a template', t => {
  t.notThrows(() => check(serviceCreate, { command: ['x'], mounts: [{ source: 'a-{{.Task.Slot}}', target: '/a' }] }))
})

const refusals: [mount: object, line: RegExp][] = [
  [{ target: 'a' }, /target: mount path must be absolute/],
  [{ target: '/a/..' }, /cannot be "\/"/],
  [{ target: '/a\0b' }, /NUL/],
  [{ target: '/a', source: '/srv' }, /invalid volume name.*type=bind/],
  [{ target: '/a', source: '..' }, /invalid volume name/],
  [{ target: '/a', type: 'bind' }, /source of a bind mount must be an absolute path/],
  [{ target: '/a', type: 'bind', source: 'b' }, /source of a bind mount must be an absolute path/],
  [{ target: '/a', type: 'tmpfs', source: 'b' }, /a tmpfs mount must not have a source/],
  [{ target: '/a', type: 'bind', source: '/b', mode: 1 }, /mode is valid only for mount type "tmpfs"/],
  [{ target: '/a', type: 'bind', source: '/b', propagation: 'rshared' }, /shared propagation is not supported/],
  [{ target: '/a', colour: 'red' }, /colour/],
]
for (const [mount, line] of refusals) {
  test(`invalid mount: ${JSON.stringify(mount)}`, t =>
    t.throws(() => check(taskRun, { ...task, mounts: [mount] }), { code: 'TM_USAGE', message: line }))
}

test('each target once, 64 at most, and none without a process', t => {
  const refused = (value: object, message: RegExp) => t.throws(() => check(taskRun, value), { message })
  refused({ ...task, mounts: [{ target: '/a' }, { target: '/a/' }] }, /duplicate mount point: \/a/)
  refused({ ...task, mounts: Array.from({ length: 65 }, (_, n) => ({ target: `/a${n}` })) }, /at most 64 mounts/)
  refused({ ...task, command: [], mounts: [{ target: '/a' }] }, /require a command or an image/)
  refused({ ...task, command: [], readOnly: true }, /require a command or an image/)
})

test('a source that is too long is not searched for placeholders', t => {
  t.throws(() => check(taskRun, { ...task, mounts: [{ target: '/a', source: '{'.repeat(5000) }] }),
    { message: /^mounts\[0]\.source: [^;]*4096[^;]*$/ })
})
