// Where a container sees its control groups, on hosts with cgroup v2 and v1.
import { readdirSync, readlinkSync } from 'node:fs'
import test from 'ava'
import { prepareCgroupView } from './cgroup-view.ts'
import { withRootfs } from './rootfs.test-kit.ts'

const group = (hierarchy: string) => ({ hierarchy, path: `${hierarchy}/task` })

test('with cgroup v2 the group is the whole view', t => withRootfs({}, at => {
  t.deepEqual(prepareCgroupView(at, [group('/sys/fs/cgroup')]), [{ source: '/sys/fs/cgroup/task', target: `${at}/cgroup` }])
}))

test('with cgroup v1 each controller has a directory or a link', t => withRootfs({}, at => {
  const mounts = prepareCgroupView(at, ['unified', 'cpu,cpuacct'].map(name => group(`/sys/fs/cgroup/${name}`)))
  t.deepEqual(mounts.map(({ target }) => target), [`${at}/cgroup/unified`, `${at}/cgroup/cpu,cpuacct`])
  t.deepEqual(readdirSync(`${at}/cgroup`).sort(), ['cpu', 'cpu,cpuacct', 'cpuacct', 'unified'])
  t.is(readlinkSync(`${at}/cgroup/cpu`), 'cpu,cpuacct')
}))
