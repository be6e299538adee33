// Stack files that are unusual or wrong: what is planned for them, and how mistakes and ignored keys are reported.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { planStack } from './plan.ts'
import { parseStack } from './read.ts'

const folder = mkdtempSync(join(tmpdir(), 'tapmesh-stack-'))
test.after.always(() => rmSync(folder, { recursive: true }))
for (const [name, text] of Object.entries({ export: 'A=1\nexport B=1', spaces: 'B = 2', names: 'SET\nUNSET', empty: '',
  latin: Buffer.from('CITY=K\u00f6ln', 'latin1') })) writeFileSync(join(folder, name), text)

function plan(...texts: (string | Buffer)[]) {
  const read = parseStack(texts.map((text, n) => ({ path: `${n}.yml`, bytes: Buffer.from(text) })), folder,
    { SET: 'yes' })
  const planned = planStack('s', read)
  return { ...planned, stack: read.stack, service: JSON.parse(JSON.stringify(planned.services[0]!.body)),
    warnings: [...read.warnings, ...planned.ignored.map(({ subject }) => `ignored: ${subject}`), ...planned.warnings] }
}
/** These keys start on line 4. */
const service = (keys: string): string => `services:\n  a:\n    image: box:1\n    ${keys.replaceAll('\n', '\n    ')}\n`
const port = (rest: object): object => ({ mode: 'ingress', protocol: 'tcp', target: 80, ...rest })

for (const [keys, field, value] of [
  ['init: true', 'init', true], ['stop_signal: 2', 'stopSignal', '2'], ['cap_add: [ALL]', 'capAdd', ['ALL']],
  ['cap_drop: [KILL]', 'capDrop', ['KILL']], ['extra_hosts: {db: 10.0.0.1}', 'hosts', ['db:10.0.0.1']],
  ['dns_opt: [rotate]', 'dnsOptions', ['rotate']],
  ['dns: 10.0.0.1', 'dns', ['10.0.0.1']], ['dns_search: [a]', 'dnsSearch', ['a']], ['group_add: [4]', 'groups', ['4']],
  ['sysctls: [net.core.somaxconn=9]', 'sysctls', { 'net.core.somaxconn': '9' }],
  ['labels: [a=b]', 'containerLabels', { a: 'b' }], ['deploy: {restart_policy: {window: 2m}}', 'restartWindowMs', 120_000],
  ['deploy: {placement: {max_replicas_per_node: 2}}', 'maxReplicasPerNode', 2],
  ['deploy: {placement: {preferences: [{spread: node.labels.a}]}}', 'placementPrefs', ['spread=node.labels.a']],
  ['tmpfs: ["/scratch:size=1m,mode=700"]', 'mounts',
    [{ type: 'tmpfs', target: '/scratch', sizeOctets: 1 << 20, mode: 0o700 }]],
  ['environment: {ID: 1234567890123456789, N: -12345678901234567890123}', 'env',
    ['ID=1234567890123456789', 'N=-12345678901234567890123']],
  ['command: [echo, 1234567890123456789]', 'command', ['echo', '1234567890123456789']],
  ['environment: ["A=  x  "]', 'env', ['A=  x  ']],
  ['environment:\n- |\n  A=x', 'env', ['A=x\n']],
  ['environment: {007: a, constructor: , SET: }', 'env', ['007=a', 'SET=yes']],
  ['env_file: names', 'env', ['SET=yes']],
  ['env_file: [{path: none, required: false}, {path: names, required: false}]', 'env', ['SET=yes']],
  ['environment: ["A=${A:-x$1y}", "B=${B:-pa$word}", "C=${C:-a$$b}"]', 'env', ['A=x$1y', 'B=pa$word', 'C=a$$b']],
  ['command: echo "it\'s" \'\' a\\ b', 'command', ['echo', 'it\'s', '', 'a b']],
  ['deploy:\nports:\nhealthcheck:', 'mode', 'replicated'],
  ['user: "${U:-}"', 'user', undefined], ['hostname: "${U:-}"', 'hostname', undefined],
  ['working_dir: ""', 'workdir', undefined],
  ['stop_grace_period: 2h', 'stopGraceMs', 7_200_000],
  ['healthcheck: {test: [CMD, x], interval: 0s, timeout: 0s, retries: 0}', 'health', { command: ['x'] }],
  ['healthcheck: {start_period: 1m}', 'health', { startPeriodMs: 60_000 }],
  ['healthcheck: {interval: 5s, retries: 2}', 'health', { intervalMs: 5000, retries: 2 }],
  ['ports: ["53:80/UDP"]', 'ports', [port({ published: 53, protocol: 'udp' })]],
  ['ports: ["0:80"]', 'ports', [port({})]], ['ports: [{target: 80, published: 0}]', 'ports', [port({})]],
  ['ports: ["8000-8002:80"]', 'ports', [8000, 8001, 8002].map(published => port({ published }))],
  ['ports: ["127.0.0.1:9001:80"]', 'ports', [port({ published: 9001, hostIp: '127.0.0.1' })]],
  ['ports: ["127.0.0.1::80"]', 'ports', [port({ hostIp: '127.0.0.1' })]],
  ['ports: [{target: 80, published: 1, host_ip: 192.168.56.11}]', 'ports',
    [port({ published: 1, hostIp: '192.168.56.11' })]],
  ['ports: ["0.0.0.0:1:80", "[::]:2:80"]', 'ports',
    [port({ published: 1, hostIp: '0.0.0.0' }), port({ published: 2, family: 'both' })]],
  ['ports: [{target: 80, host_ip: "::0"}]', 'ports', [port({ family: 'both' })]],
  ['ports: ["0.0.0.0:1:80", "[::]:1:80"]', 'ports',
    [port({ published: 1, hostIp: '0.0.0.0' }), port({ published: 1, hostIp: '::' })]],
  ['ports: ["0.0.0.0:1:80/udp", "[::]:1:80"]', 'ports',
    [port({ published: 1, hostIp: '0.0.0.0', protocol: 'udp' }), port({ published: 1, family: 'both' })]],
  ['ports: [{target: 80, host_ip: "::", family: ipv6}]', 'ports', [port({ hostIp: '::', family: 'ipv6' })]],
  ['ports: [{target: 80, published: 1, family: both}]', 'ports', [port({ published: 1, family: 'both' })]],
  ['volumes: [{type: bind, source: /a, target: /b, bind: {create_host_path: true}}]', 'mounts',
    [{ type: 'bind', source: '/a', target: '/b', createSource: true }]],
  ['command: [\na,\n"b\nc"\n]\nuser: d', 'command', ['a', 'b c']],
  ['user: "a\nb"\nhostname: c', 'user', 'a b'], ['user: "a"#comment', 'user', 'a'],
  ['<<: [{user: a, hostname: x}, {user: b}]\nhostname: y', 'user', 'a'],
  ['hostname: y\n<<: {hostname: x}', 'hostname', 'y'],
  ['environment: ["A=10\u00a0km", "B=a:\u00a0b"]', 'env', ['A=10\u00a0km', 'B=a:\u00a0b']],
] as const) {
  test(`read: ${JSON.stringify(keys)}`, t => {
    const { service: body, warnings } = plan(service(keys))
    t.deepEqual(body[field], value)
    t.deepEqual(warnings, [])
  })
}

test('empty YAML documents before and after the stack are skipped', t => {
  t.is(plan(`---\n# a\n---\n${service('user: a')}---\n`).service.user, 'a')
})

test('a service with a dot in its name is found by that name', t => {
  const { service: body, warnings } = plan('services: {a.b: {image: x}}')
  t.like(body, { name: 's_a-b', networks: [{ aliases: ['a.b'] }] })
  t.regex(warnings.join(), /service a\.b is named s_a-b/)
})

test('one anchor serves 2,000 services', t => {
  const services = Array.from({ length: 2000 }, (_, n) => `  s${n}: *a\n`).join('')
  const { stack } = parseStack([{ path: 's', bytes: Buffer.from(`x-a: &a {image: x}\nservices:\n${services}`) }],
    folder, {})
  t.deepEqual(stack.services?.['s1999'], { image: 'x' })
})

test('a later file replaces a port of the same number and protocol, and keeps the others', t => {
  const { service: body } = plan(service('ports: ["53:80/tcp", "53:80/udp", "90:80"]'),
    service('ports: ["127.0.0.1:90:80"]'))
  t.deepEqual(body.ports,
    [port({ published: 53 }), port({ published: 53, protocol: 'udp' }), port({ published: 90, hostIp: '127.0.0.1' })])
})

test('a mistake is located in the file that made it', t => {
  t.throws(() => plan(service('networks: [b]'), service('user: x')), { message: /^0\.yml:4: services\.a\.networks: / })
  t.throws(() => plan(service('user: x'), service('\nnetworks: [b]')),
    { message: /^1\.yml:5: services\.a\.networks: / })
})

const bomb = (entry: (alias: string) => string): string => `x-0: &a0 {a: b}\n${Array.from({ length: 9 }, (_, n) =>
  `x-${n + 1}: &a${n + 1} ${entry(Array(9).fill(`*a${n}`).join(', '))}`).join('\n')}`
const chain = Array.from({ length: 3 },
  (_, n) => `x-${n + 1}: &a${n + 1} ${'['.repeat(90)}*a${n}${']'.repeat(90)}`).join('\n')

for (const [what, text, line, why] of [
  ['an open quote in a command', service('command: echo it\'s'), 4, /command: the command has an unterminated ' quote/],
  ['a backslash at the end of a command', service('entrypoint: a\\'), 4, /ends with a backslash/],
  ['"export" in an env_file', service('env_file: export'), 4, /export:2: .*remove "export"/],
  ['spaces in an env_file', service('env_file: spaces'), 4, /spaces:1: the variable name contains whitespace/],
  ['Latin-1 in an env_file', service('env_file: latin'), 4, /latin:1: the line is not valid UTF-8/],
  ['a missing env_file in the long syntax', service('env_file: [{path: none}]'), 4, /no such file: .*none$/],
  ['an unknown env_file key', service('env_file: [{path: names, optional: true}]'), 4, /env_file.*required/],
  ['a missing env_file', service('env_file: none'), 4, /no such file: .*none$/],
  ['Latin-1', Buffer.from(service('user: K\u00f6ln'), 'latin1'), 4, /not valid UTF-8/],
  ['a mistyped alias', service('logging: *nope'), 4, /unknown anchor &nope/],
  ['a merge of a number', service('<<: 5'), 4, /"<<" requires a mapping/],
  ['an anchor that contains itself', service('logging: &a {b: *a}'), 4, /contains an alias of itself/],
  ['aliases that multiply in lists', bomb(aliases => `[${aliases}]`), 8, /exceeds 32 MiB/],
  ['aliases that multiply in merges', bomb(aliases => `{<<: [${aliases}]}`), 7, /exceeds 32 MiB/],
  ['nested variables', service(`user: ${'${A:-'.repeat(20_000)}${'}'.repeat(20_000)}`), 4,
    /nested more than 32 levels/],
  ['nested lists', service(`logging: ${'['.repeat(20_000)}`), 4, /nested more than 200 levels/],
  ['nesting through aliases', `x-0: &a0 b\n${chain}`, 4, /nested more than 200 levels/],
  ['a Markdown fence', `\`\`\`yaml\n${service('user: a')}\`\`\``, 1, /Markdown code fence/],
  ['a key twice', service('user: a\nuser: b'), 5, /key "user" is also set at 0\.yml:4/],
  ['a template without quotes', service('hostname: {{.Node.ID}}'), 4, /quote a value that starts with "{{"/],
  ['a second document', `${service('user: a')}---\nservices: {}`, 6, /a second YAML document starts here/],
  ['an open bracket', service('command: [a, b\nuser: c\nhostname: d'), 4, /./],
  ['an open quote', service('user: "a\nhostname: b'), 5, /check that the " on line 4 is closed/],
  ['a no-break space after a key', 'services:\n  a:\u00a0\n    image: x\n', 2, /U\+00A0/],
  ['a no-break space before a value', service('user:\u00a0a'), 4, /U\+00A0/],
  ['no-break spaces as indentation', 'services:\n  a:\n\u00a0\u00a0\u00a0\u00a0image: x\n', 3, /U\+00A0/],
  ['a time over the limit', service('healthcheck: {interval: 720h}'), 4, /"720h" is longer than the limit of 7 days/],
  ['a grace period over the limit', service('stop_grace_period: 100h'), 4, /services\.a\.stop_grace_period: /],
  ['a relative working directory', service('user: a\nworking_dir: b'), 5, /working_dir: .*absolute path/],
  ['an unknown tmpfs option', service('tmpfs: /a:uid=1'), 4, /unknown option "uid"/],
  ['a host address with a zone', service('ports: ["[fe80::1%eth0]:1:80"]'), 4, /an IPv6 zone is not supported/],
  ['a multicast host address', service('ports: ["[ff02::1]:1:80"]'), 4, /a multicast address is not supported/],
  ['an empty host address', service('ports: [{target: 1, host_ip: "${IP:-}"}]'), 4, /invalid host address ""/],
  ['an empty bind source', service('volumes: [{type: bind, source: "", target: /a}]'), 4, /source must not be empty/],
  ['a subpath', service('volumes: [{type: volume, target: /a, volume: {subpath: x}}]'), 4,
    /"subpath" is not supported/],
  ['an image without a value', 'services:\n  a:\n    command: x\n    image:\n', 4, /image: must be a string/],
  ['an unknown key without a value', service('deplyo:'), 4, /unknown key "deplyo"/],
  ['a network that every object has', service('networks: [constructor]'), 4, /undefined network "constructor"/],
  ['a decimal mode', `${service('secrets: [{source: k, mode: 600}]')}secrets: {k: {external: true}}`, 4,
    /secrets: mode: must be at most 0777; a mode without a leading 0 is decimal/],
  ['an empty secret', `${service('user: a')}secrets: {k: {file: empty}}`, 5, /empty is empty/],
  ['an endless config', `${service('user: a')}configs: {k: {file: /dev/zero}}`, 5, /larger than the limit/],
  ['two services of one name', 'services:\n  a.b: {image: x}\n  a-b: {image: x}', 3,
    /"s_a-b" is already used by 0\.yml:2/],
] as const) {
  test(`refused in one line: ${what}`, t => {
    const { message } = t.throws(() => plan(text), { code: 'TM_USAGE', message: why })
    t.regex(message, new RegExp(`^0\\.yml:${line}: [^\\n]+$`))
  })
}

for (const [text, key] of [
  [service('healthcheck: {test: x, start_interval: 1s}'), 'healthcheck.start_interval of a'],
  [service('healthcheck: {disable: true, retries: 1}'), 'healthcheck.retries of a'],
  ['services: {a: {command: x, healthcheck: {retries: 1}}}', 'healthcheck of a'],
  [service('networks: {default: {driver_opts: {a: b}}}'), 'networks.driver_opts of a'],
  [service('deploy: {mode: global, replicas: 2}'), 'deploy.replicas of a'],
  [service('deploy: {resources: {reservations: {devices: []}}}'), 'deploy.resources.reservations.devices of a'],
  [service('deploy: {mode: global, placement: {max_replicas_per_node: 1}}'), 'deploy.placement.max_replicas_per_node of a'],
  [service('devices: [nvidia.com/gpu=all]'), 'devices of a'],
  [service('ports: [{target: 1, name: x}]'), 'ports.name of a'],
  [service('environment: ["A: b"]'), 'environment of a'],
  [service('volumes: ["/a:/b:r0"]'), 'the mount option "r0"'],
  [service('volumes: ["/a:/b:nocopy"]'), 'volumes.volume of a'],
  [service('ports: !override ["1:1"]'), 'the YAML tag !override'],
  [`${service('user: a')}name: b`, 'name'],
  [`${service('user: a')}networks: {default: {external: true, internal: true}}`, 'networks.default.internal'],
  [`${service('user: a')}networks: {other: }`, 'networks.other'],
  [`${service('user: a')}volumes: {other: }`, 'volumes.other'],
  ['services: {a: {image: x, volumes: [v:/v]}}\nvolumes: {v: {driver_opts: {size: 1}}}', 'volumes.v.driver_opts.size'],
  [service('deploy: {placement: {preferences: [{spread: node.id}]}}'), 'deploy.placement.preferences of a'],
] as const) {
  test(`reported as ignored: ${key}`, t => {
    const { warnings } = plan(text)
    t.deepEqual(warnings.map(line => /ignored: ([^:]+)/.exec(line)?.[1]), [key])
  })
}
