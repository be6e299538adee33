import test from 'ava'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { ALIASES, SETTINGS as DEFINED } from './config-schema.ts'
import { loadConfig, needsRestart, parseConfig } from './config.ts'

test('an empty file gives the defaults', t => {
  const config = parseConfig('', 'x.yaml')
  t.is(config.underlay.port, 4789)
  t.is(config.underlay.ttl, 64)
  t.is(config.paths.socket, '/run/tapmesh/tapmesh.sock')
  t.is(config.paths.pidFile, '/run/tapmesh/tapmesh.pid')
  t.true(config.node.name.length > 0)
})

test('a part of a section leaves the rest at its defaults', t => {
  const config = parseConfig('underlay: {address: 192.168.56.11}\nnode: {name: node1}', 'x.yaml')
  t.is(config.underlay.address, '192.168.56.11')
  t.is(config.underlay.port, 4789)
  t.is(config.node.name, 'node1')
})

/** Each setting that the release had, with another value than its default. */
const SETTINGS = {
  node: { name: 'db.1' },
  underlay: { address: '192.168.56.11', device: 'eth1', port: 4790, ttl: 9, udpChecksum: false,
    dscp: 'zero', sourcePorts: 8 },
  mesh: { port: 7947 },
  plane: { tcpSegmentation: false, udpSegmentation: false, udpSegment: false, udpGro: false,
    uringReads: false, uringWrites: false,
    remoteChecksum: true, workers: 2, multiQueue: false, flows: 2048, spinMicros: 7, nice: 3,
    foldSegments: false, flowCache: false },
  paths: { run: '/run/other', state: '/srv/state' },
  log: { level: 'debug', format: 'json' },
  addresses: { restSeconds: 1.5 },
  wayOut: { enabled: false, subnet: '172.29.0.0/16' },
  tasks: { logOctetsMax: 70_000 },
}

test('the settings of the release are still understood', t => {
  t.like(parseConfig(JSON.stringify(SETTINGS), 'x.yaml'), SETTINGS)
})

test('timers have defaults and limits, and a change needs a restart', t => {
  const defaults = parseConfig('', 'x.yaml')
  t.deepEqual(defaults.timers,
    { failureDetectionMultiplier: 1, restartSeconds: 60, reconcileSeconds: 10, fqdnGraceSeconds: 60,
      keyRotationGapSeconds: 30 })
  const changed = parseConfig('timers: {reconcileSeconds: 0.5}', 'x.yaml')
  t.deepEqual(changed.timers, { ...defaults.timers, reconcileSeconds: 0.5 })
  t.deepEqual(needsRestart(defaults, changed), ['timers.reconcileSeconds'])
  for (const name of Object.keys(defaults.timers)) {
    t.throws(() => parseConfig(`timers: {${name}: 0}`, 'x.yaml'), { message: new RegExp(`timers.${name}: `) })
  }
})

const listens: [text: string, host: string | undefined][] = [
  ['192.168.56.11:9464', '192.168.56.11'], ['[fd00::1]:9464', 'fd00::1'], ['localhost:9464', 'localhost'],
  [':9464', undefined],
]
for (const [text, host] of listens) {
  test(`metrics are read at ${text}`, t => {
    t.deepEqual(parseConfig(`metrics: { listen: "${text}" }`, 'x.yaml').metrics.listen, { text, host, port: 9464 })
  })
}

for (const text of ['9464', '192.168.56.11', 'node1:9464', '[10.0.0.1]:9464', 'fd00::1:9464', '10.0.0.1:0', ':65536']) {
  test(`metrics are not read at ${text}`, t => {
    t.throws(() => parseConfig(`metrics: { listen: "${text}" }`, 'x.yaml'),
      { message: /metrics\.listen: not an address with a port, such as 192/ })
  })
}

test('every fault is reported at once, with file and path', t => {
  const text = 'underlay: {port: 99999, address: 10.0.0.300}\nlog: {level: loud}\nextra: 1'
  const error = t.throws(() => parseConfig(text, '/etc/x.yaml'), { code: 'TM_CONFIG' })
  for (const part of ['/etc/x.yaml', 'underlay.port', 'underlay.address', 'log.level', 'extra']) {
    t.true(error.message.includes(part), `${part} in: ${error.message}`)
  }
})

const ADDRESS = 'underlay:\n  address: 192.168.56.11\n'
const saved: [name: string, octets: Uint8Array][] = [
  ['as UTF-8', Buffer.from(ADDRESS)],
  ['as UTF-8 with a mark', Buffer.from(`\ufeff${ADDRESS}`)],
  ['as UTF-16 by Notepad', Buffer.from(`\ufeff${ADDRESS}`, 'utf16le')],
  ['as UTF-16, high octet first', Buffer.from(`\ufeff${ADDRESS}`, 'utf16le').swap16()],
  ['with line ends of Windows', Buffer.from(ADDRESS.replaceAll('\n', '\r\n'))],
  ['with line ends of CR alone', Buffer.from(ADDRESS.replaceAll('\n', '\r'))],
]
for (const [name, octets] of saved) {
  test(`a file saved ${name} is read`, t => {
    const path = join(mkdtempSync(join(tmpdir(), 'tapmesh-config-')), 'tapmesh.yaml')
    t.teardown(() => rmSync(dirname(path), { recursive: true }))
    writeFileSync(path, octets)
    t.is(loadConfig(path).underlay.address, '192.168.56.11')
  })
}

test('a file in another encoding is refused by name', t => {
  const path = join(mkdtempSync(join(tmpdir(), 'tapmesh-config-')), 'tapmesh.yaml')
  t.teardown(() => rmSync(dirname(path), { recursive: true }))
  writeFileSync(path, Buffer.from('node: {name: "m\u00fcnchen"}', 'latin1'))
  t.throws(() => loadConfig(path), { code: 'TM_CONFIG', message: /not valid UTF-8; save it as/ })
})

test('a section whose lines are all comments, and a name without a value, are not there', t => {
  const config = parseConfig('underlay:\n  # address: 10.0.0.1\nmesh:\n  port:\n', 'x.yaml')
  t.is(config.underlay.address, undefined)
  t.is(config.mesh.port, 7946)
})

for (const [word, value] of [['yes', true], ['On', true], ['no', false], ['OFF', false]] as const) {
  test(`"${word}" is ${value}`, t => {
    t.is(parseConfig(`wayOut: {enabled: ${word}}`, 'x').wayOut.enabled, value)
  })
}

test('a no-break space is named with its line, but for comments and quoted text', t => {
  t.throws(() => parseConfig('node: {}\nunderlay:\n  port:\u00a04789\n', 'x.yaml'),
    { code: 'TM_CONFIG', message: /^x\.yaml: line 3 contains a non-ASCII space \(U\+00A0\)/ })
  t.is(parseConfig('# caf\u00e9\u00a0!\npaths: {run: "/run/a\u00a0b"}', 'x').paths.run,
    '/run/a\u00a0b')
})

for (const text of ['a: [', '- 1', '"x"', 'node: 5', '&a [*a, *a]', 'a: b: c']) {
  test(`refused: ${text}`, t => {
    const error = t.throws(() => parseConfig(text, 'x.yaml'), { code: 'TM_CONFIG' })
    t.true(error.message.startsWith('x.yaml: '))
    t.false(error.message.includes('\n'))
  })
}

test('the way out has a subnet that a gateway and tasks fit into', t => {
  t.deepEqual(parseConfig('', 'x').wayOut, { enabled: true })
  t.deepEqual(parseConfig('wayOut: {subnet: 172.20.0.0/16}', 'x').wayOut,
    { enabled: true, subnet: '172.20.0.0/16' })
  for (const subnet of ['172.20.0.1/16', '172.20.0.0/30', 'x']) {
    t.throws(() => parseConfig(`wayOut: {subnet: "${subnet}"}`, 'x'),
      { code: 'TM_CONFIG', message: /wayOut\.subnet: not a subnet such as/ })
  }
})

test('outer source ports: four for each packet worker, at most 16, or as many as are told', t => {
  const sourcePorts = (text: string) => parseConfig(text, 'x').underlay.sourcePorts
  t.deepEqual([1, 2, 3, 4, 8].map(workers => sourcePorts(`plane: {workers: ${workers}}`)),
    [4, 8, 16, 16, 16])
  for (const ports of [1, 2, 4, 8, 16]) {
    t.is(sourcePorts(`underlay: {sourcePorts: ${ports}}`), ports)
  }
  t.is(sourcePorts('{underlay: {sourcePorts: 4}, plane: {workers: 4}}'), 4)
})

for (const [text, message] of [
  ['underlay: {sourcePorts: 3}', 'x.yaml: underlay.sourcePorts: not one of 1, 2, 4, 8, 16'],
  ['underlay: {sourcePorts: 32}', 'x.yaml: underlay.sourcePorts: not one of 1, 2, 4, 8, 16'],
  ['{underlay: {sourcePorts: 2}, plane: {workers: 4}}',
    'x.yaml: underlay.sourcePorts: must be at least plane.workers (4), because each packet worker needs its own '
      + 'source port'],
] as const) {
  test(`refused: ${text}`, t => {
    t.throws(() => parseConfig(text, 'x.yaml'), { code: 'TM_CONFIG', message })
  })
}

test('a quoted number is a number where one is expected, and text elsewhere', t => {
  const text = 'node: {name: "007"}\nunderlay: {port: "4790", sourcePorts: "8"}\ntimers: {reconcileSeconds: "0.5"}'
  t.like(parseConfig(text, 'x'),
    { node: { name: '007' }, underlay: { port: 4790, sourcePorts: 8 }, timers: { reconcileSeconds: 0.5 } })
  for (const port of ['""', '"47 89"', '"99999"']) {
    t.throws(() => parseConfig(`underlay: {port: ${port}}`, 'x'), { message: /^x: underlay\.port: / })
  }
})

test('a wrong node name is refused with what is allowed', t => {
  t.throws(() => parseConfig('node: {name: "my node"}', 'x'), { message: /node\.name: .* 1 to 63 letters, digits/ })
})

test('a file that was named must be there', t => {
  const error = t.throws(() => loadConfig('/nonexistent/tapmesh.yaml'), { code: 'TM_CONFIG' })
  t.true(error.message.includes('/nonexistent/tapmesh.yaml'))
  t.true(error.message.includes('not found'))
})

test('a reload says what waits for a restart', t => {
  const before = parseConfig('', 'x')
  const after = parseConfig('underlay: {port: 4790}\nlog: {level: debug}', 'x')
  t.deepEqual(needsRestart(before, after), ['underlay.port'])
  t.deepEqual(needsRestart(before, before), [])
})

test('a reload applies the log level, the egress MTU, the log size of tasks, image removal and the metrics address, and nothing else', t => {
  t.deepEqual(DEFINED.filter(({ reloads }) => reloads).map(({ name }) => name),
    ['log.level', 'egress.mtu', 'tasks.logMaxBytes', 'images.pruneAbovePercent', 'images.keepUnusedSeconds', 'metrics.listen'])
  const after = parseConfig('{log: {format: json}, wayOut: {enabled: false}, metrics: {listen: ":9464"}}', 'x')
  t.deepEqual(needsRestart(parseConfig('', 'x'), after), ['log.format', 'egress.enabled'])
})

test('every setting has a description', t => {
  t.deepEqual(DEFINED.filter(({ schema }) => !schema.description?.endsWith('.')).map(({ name }) => name), [])
})

/** Two valid values of each renamed setting. The first is not its default. */
const RENAMED: Record<string, unknown[]> = {
  'egress.enabled': [false, true],
  'egress.subnet': ['172.29.0.0/16', '172.30.0.0/16'],
  'plane.coalesceAcks': [false, true],
  'plane.recorderBytes': [4096, 0],
  'tasks.logMaxBytes': [70_000, 80_000],
}

function sectionsWith(...values: [name: string, value: unknown][]): object {
  const sections: Record<string, object> = {}
  for (const [name, value] of values) {
    const [part, key] = name.split('.')
    sections[part] = { ...sections[part], [key]: value }
  }
  return sections
}

for (const [name, alias] of Object.entries(ALIASES)) {
  const [value, other] = RENAMED[name]
  const parse = (...values: [string, unknown][]) => parseConfig(JSON.stringify(sectionsWith(...values)), 'x')

  test(`${name} and ${alias} are one setting`, t => {
    const config = parse([name, value])
    t.like(config, sectionsWith([name, value], [alias, value]))
    t.deepEqual(parse([alias, value]), config)
    t.deepEqual(parse([name, value], [alias, value]), config)
  })

  test(`${name} and ${alias} must not differ`, t => {
    t.throws(() => parse([name, value], [alias, other]),
      { code: 'TM_CONFIG', message: `x: ${name} and its alias ${alias} have different values; remove ${alias}` })
  })

  test(`an error names ${name} or ${alias}, whichever the file uses`, t => {
    for (const used of [name, alias]) {
      t.throws(() => parse([used, 'wrong']), { message: new RegExp(`^x: ${used}: [^;]*$`) })
    }
  })
}

test('both names of a section can be mixed, and values are compared after parsing', t => {
  const config = parseConfig('{egress: {enabled: "no"}, wayOut: {enabled: false, subnet: 172.29.0.0/16}}', 'x')
  t.deepEqual(config.wayOut, { enabled: false, subnet: '172.29.0.0/16' })
  t.like(config.egress, config.wayOut)
  t.is(parseConfig('tasks: {logMaxBytes: "70000", logOctetsMax: 70000}', 'x').tasks.logMaxBytes, 70_000)
})

test('a nice value that is not negative turns real-time scheduling off, unless that is set too', t => {
  const percentOf = plane => parseConfig(JSON.stringify({ plane }), 'x.yaml').plane.realtimePercent
  t.deepEqual([{}, { nice: -1 }, { nice: 0 }, { nice: 5, realtimePercent: 20 }].map(percentOf), [50, 50, 0, 20])
  t.throws(() => percentOf({ realtimePercent: 100 }), { message: /plane\.realtimePercent/ })
})
