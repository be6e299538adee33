import test from 'ava'
import { importCopy, replacements } from '../../fake-kernel/loader.test-kit.ts'

const forwarding: Record<string, number> = { all: 0, eth0: 0, eth1: 0 }

replacements.set('kernel/device/sysctl.ts', {
  readSysctl: (path: string[]) => forwarding[path[2]!],
  writeSysctl: (path: string[], value: number) => { forwarding[path[2]!] = value },
})
const { openUplinks } = await importCopy<typeof import('./uplinks.ts')>('daemon/network/egress/uplinks.ts')

test('uplinks are opened, unless the host has become a router since they were chosen', t => {
  openUplinks(['eth0'])
  forwarding['all'] = 1
  openUplinks(['eth1'])
  t.deepEqual(forwarding, { all: 1, eth0: 1, eth1: 0 })
})
