import test from 'ava'
import { deviceNumberOf } from '../../../kernel/process/cgroup-devices.ts'
import { checkDevices, findDevices } from './devices.ts'

test('a device that is named twice has the permissions of both entries', t => {
  const devices = findDevices(['/dev/zero:r', '/dev/zero:/dev/other:wm', '/dev/full:rm'], 'node1')
  t.deepEqual(devices.map(({ permissions }) => permissions), ['rw', 'rw', 'r'])
  t.like(devices[2], { type: 'c', major: 1, minor: 7, source: '/dev/full', target: '/dev/full' })
})

test('numbers above 255 are decoded', t => {
  t.deepEqual(deviceNumberOf(true, 0xabc103de), { type: 'b', major: 259, minor: 0xabcde })
})

test('a missing device is reported with its node', t => {
  for (const source of ['/dev/no-such-device', '/dev/null/below']) {
    t.throws(() => checkDevices({ devices: [source], runtime: 'crun' }, 'node1'), {
      message: new RegExp(`^cannot add device ${source} on node1: it does not exist; .*--constraint`),
    })
  }
})
