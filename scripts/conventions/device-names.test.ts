// `ip` takes a bare device name for a keyword if it is one, or abbreviates one. New releases add keywords: since
// iproute2 7.2, `ip link add inet` fails. So scripts, messages and the manual write `name` or `dev` before the device.
import test from 'ava'
import { filesIn, isTest, read } from './files.ts'

const COMMAND = /\b(?:link (?:add|set|del|delete|show)|tuntap (?:add|del)|addr(?:ess)? (?:show|flush)|veth peer) +/
const BARE_DEVICE = new RegExp(`${COMMAND.source}(?!(?:dev|name|link|type|master|scope|to|up) )[\\w$]`)
/** Each test chooses its own names, and fails by itself if one of them becomes a keyword. */
const EXEMPT = /^native-tests\/|^CHANGELOG\.md$|\.(?:hex|png)$/

function hasBareDevice(line: string): boolean {
  // This turns an array of arguments into a command line.
  return BARE_DEVICE.test(line.replaceAll(/['"]/g, '').replaceAll(', ', ' '))
}

test('every device in a command of ip follows `name` or `dev`', t => {
  const paths = filesIn().filter(path => !isTest(path) && !EXEMPT.test(path))
  t.true(paths.includes('scripts/lab.d/wires'))
  const faults = paths.flatMap(path => read(path).split('\n').filter(hasBareDevice).map(line => `${path}: ${line}`))
  t.deepEqual(faults, [])
})

test('a bare device is found in a script, a batch and an array', t => {
  const bare = ['ip link add "$1" type bridge', 'link set inet up', "['ip', 'link', 'del', device]"]
  t.deepEqual(bare.filter(hasBareDevice), bare)
  const named = ['ip link add name "$1" type bridge', "['link', 'set', 'dev', device]", 'ip link show type vxlan']
  t.deepEqual(named.filter(hasBareDevice), [])
})
