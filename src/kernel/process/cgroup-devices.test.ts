// The error when the devices of a cgroup cannot be restricted.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test from 'ava'
import { AbsentError } from '../../base/errors.ts'
import { allowOnlyDevices, denyDevices } from './cgroup-devices.ts'

test('a failed restriction names the option and the cause', t => {
  const group = mkdtempSync(`${tmpdir()}/tapmesh-devices-`)
  t.teardown(() => rmSync(group, { recursive: true }))
  // Not even root can write to a directory.
  mkdirSync(`${group}/devices.deny`)
  t.throws(() => allowOnlyDevices(null, [group], []), { instanceOf: AbsentError, message: /EISDIR.*--cap-add MKNOD/ })
  t.throws(() => denyDevices(null, [group], [{ type: 'c', major: 1, minor: 3, access: 'w' }]), {
    instanceOf: AbsentError,
    message: /EISDIR.*--device/,
  })
})
