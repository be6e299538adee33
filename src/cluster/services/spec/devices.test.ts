import test from 'ava'
import { parseDevice } from './devices.ts'
import { taskOptions } from './task-options.ts'

const BY_PATH = '/dev/serial/by-path/pci-0000:af:00.0-usb-0:2:1.0-port0'

for (
  const [entry, source, target, permissions] of [
    ['/dev/a', '/dev/a', '/dev/a', 'rwm'],
    ['/dev/a:r', '/dev/a', '/dev/a', 'r'],
    ['/dev/a:/dev/b', '/dev/a', '/dev/b', 'rwm'],
    ['/dev/a/:/r:mw', '/dev/a/', '/r', 'mw'],
    [BY_PATH, BY_PATH, BY_PATH, 'rwm'],
    [`${BY_PATH}:/dev/zigbee:rw`, BY_PATH, '/dev/zigbee', 'rw'],
  ] as const
) {
  test(`${entry} is parsed, and stored as given`, t => {
    t.deepEqual(parseDevice(entry), { source, target, permissions })
    t.deepEqual(taskOptions.parse({ devices: [entry] }), { devices: [entry] })
  })
}

for (
  const [devices, message] of [
    [['nvidia.com/gpu=all'], /CDI names are not supported/],
    [['fuse'], /absolute paths/],
    [['/dev/a:dev/b'], /absolute paths/],
    [['/dev/a:'], /SOURCE/],
    [['/dev/a::r'], /SOURCE/],
    [['/dev/a:ro'], /r, w and m/],
    [['/dev/a:/dev/b:rwr'], /r, w and m/],
    [['/dev/a:/dev/b:r:w'], /SOURCE/],
    [['/dev/a:/dev/..'], /target cannot be/],
    [['/dev/a:r', '/dev/b:/dev//a/'], /two devices have the target \/dev\/a;/],
  ] as const
) {
  test(`refused: ${devices.join(' ')}`, t => {
    t.regex(taskOptions.safeParse({ devices }).error!.issues[0]!.message, message)
  })
}
