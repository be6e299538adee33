// Ports in use, out of the kernel's text; who has them, on this machine.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { createServer } from 'node:net'
import test from 'ava'
import { heldPorts, openPorts, portsIn, programsInTurns, programsOf } from './port-holders.ts'

const TCP = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt uid timeout
   0: 0100007F:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4711 1
   1: 0100007F:1F91 0100007F:C350 01 00000000:00000000 00:00000000 00000000     0        0 4712 1
   2: broken`

test('who listens has a port; a connection has none', t => {
  t.deepEqual(portsIn(TCP, 'tcp'), [{ protocol: 'tcp', port: 8080, inode: '4711', isLocal: true, family: 4 }])
  t.deepEqual(portsIn(TCP, 'udp'), [])
  t.deepEqual(portsIn('', 'tcp'), [])
})

const addresses: [address: string, hex: string, isLocal: boolean][] = [
  ['0.0.0.0', '00000000', false], ['10.0.1.127', '7F01000A', false], ['127.0.0.11', '0B00007F', true],
  ['::', '0'.repeat(32), false], ['::1', `${'0'.repeat(24)}01000000`, true],
  ['::ffff:127.0.0.1', '0000000000000000FFFF00000100007F', true],
  ['fe80::7f', '000080FE00000000000000000000007F', false],
]
for (const [address, hex, isLocal] of addresses) {
  test(`whether others reach a server at ${address}`, t => {
    const line = `0: ${hex}:0050 00000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 1 1`
    t.is(portsIn(`first\n${line}`, 'tcp')[0]!.isLocal, isLocal)
  })
}

test('ports of a process at which others reach it, and no ends of its own questions', async t => {
  const servers = ['127.0.0.1', '0.0.0.0'].map(address => createServer().listen(0, address))
  await Promise.all(servers.map(server => once(server, 'listening')))
  const client = createSocket('udp4')
  await new Promise<void>(resolve => client.bind(0, resolve))
  const [local, open] = servers.map(server => `${(server.address() as { port: number }).port}/tcp`)
  const found = openPorts(process.pid)
  t.true(found.has(open!))
  t.false(found.has(local!))
  const datagrams = `${client.address().port}/udp`
  t.false(found.has(datagrams))
  t.true(openPorts(process.pid, [datagrams]).has(datagrams))
  for (const one of [...servers, client]) one.close()
  t.is(openPorts(0).size, 0)
})

test('our own sockets are found, with our name', async t => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const datagrams = createSocket('udp4')
  await new Promise<void>(resolve => datagrams.bind(0, '127.0.0.1', resolve))
  const ports = [['tcp', (server.address() as { port: number }).port],
    ['udp', datagrams.address().port]] as const
  for (const [protocol, port] of ports) {
    const found = heldPorts().find(one => one.protocol === protocol && one.port === port)
    t.truthy(found, protocol)
    const program = programsOf(new Set([found!.inode])).get(found!.inode)
    t.regex(program!, new RegExp(`\\(pid ${process.pid}\\)$`))
  }
  server.close()
  datagrams.close()
  t.is(programsOf(new Set(['1'])).size, 0)
})

test('a search through many descriptors lets other work run', async t => {
  const files = Array.from({ length: 600 }, () => openSync('/dev/null', 'r'))
  const server = createServer().listen(0, '127.0.0.1')
  t.teardown(() => {
    server.close()
    for (const fd of files) closeSync(fd)
  })
  await once(server, 'listening')
  const { port } = server.address() as { port: number }
  const { inode } = heldPorts().find(one => one.protocol === 'tcp' && one.port === port)!
  let hasRun = false
  setImmediate(() => { hasRun = true })
  const programs = await programsInTurns(new Set([inode]))
  t.true(hasRun)
  t.regex(programs.get(inode)!, new RegExp(`\\(pid ${process.pid}\\)$`))
})
