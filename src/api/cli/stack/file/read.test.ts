// The normal forms are those that `docker stack config` 28.2 printed for the same texts.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { readStack } from './read.ts'

const root = mkdtempSync(join(tmpdir(), 'tapmesh-stack-'))
test.after.always(() => rmSync(root, { recursive: true }))

/** Writes the texts to files in a new directory, and reads them as a stack. */
function read(texts: (string | Buffer)[], variables = {}) {
  const folder = mkdtempSync(join(root, 'files-'))
  const paths = texts.map((text, n) => join(folder, `${n}.yml`))
  paths.forEach((path, n) => writeFileSync(path, texts[n]!))
  writeFileSync(join(folder, 'x.env'), '# of the host\nE=f=g\n\nA=env\n')
  return { ...readStack(paths, variables), folder }
}
const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value))

test('short and long forms have one normal form', t => {
  const { folder, stack } = read([`
x-common: &common
  logging: {driver: json-file}
services:
  web:
    <<: *common
    image: nginx:\${TAG:-1}
    command: nginx -g 'daemon off;'
    ports: ["8080:80", "127.0.0.1:53:53/udp", "9000-9001:90-91", {target: 443, published: 8443, mode: host}]
    environment: [A=b, HOME, N]
    env_file: x.env
    networks: [front, back]
    volumes: ["data:/data", "./conf:/etc/conf:ro", /anon, {type: tmpfs, target: /tmp, tmpfs: {size: 1000000}}]
    healthcheck: {test: curl -f http://localhost, interval: 90s}
    deploy:
      labels: [a=b, "c=d"]
      resources: {limits: {cpus: '0.50', memory: 50M}}
      restart_policy: {window: 120s}
    secrets: [key, {source: key, target: x, mode: 0440}]
    ulimits: {nproc: 65535}
networks: {front: , back: {internal: true}}
volumes: {data: , other: {external: true}}
secrets: {key: {external: {name: real}}}
configs: {site: {file: ./site.conf}}
`], { HOME: '/root' })
  t.deepEqual(plain(stack), {
    version: '3.13', 'x-common': { logging: { driver: 'json-file' } },
    services: { web: {
      logging: { driver: 'json-file' }, image: 'nginx:1', command: ['nginx', '-g', 'daemon off;'],
      ports: [{ mode: 'ingress', target: 80, published: 8080, protocol: 'tcp' },
        { mode: 'ingress', host_ip: '127.0.0.1', target: 53, published: 53, protocol: 'udp' },
        { mode: 'ingress', target: 90, published: 9000, protocol: 'tcp' },
        { mode: 'ingress', target: 91, published: 9001, protocol: 'tcp' },
        { target: 443, published: 8443, mode: 'host' }],
      environment: { E: 'f=g', A: 'b', HOME: '/root', N: null }, env_file: ['x.env'],
      networks: { front: null, back: null },
      volumes: [{ type: 'volume', source: 'data', target: '/data' },
        { type: 'bind', source: join(folder, 'conf'), target: '/etc/conf', read_only: true },
        { type: 'volume', target: '/anon' }, { type: 'tmpfs', target: '/tmp', tmpfs: { size: 1_000_000 } }],
      healthcheck: { test: ['CMD-SHELL', 'curl -f http://localhost'], interval: '1m30s' },
      deploy: { labels: { a: 'b', c: 'd' }, resources: { limits: { cpus: '0.50', memory: '52428800' } },
        restart_policy: { window: '2m0s' } },
      secrets: [{ source: 'key' }, { source: 'key', target: 'x', mode: 0o440 }], ulimits: { nproc: 65_535 },
    } },
    networks: { front: {}, back: { internal: true } }, volumes: { data: {}, other: { name: 'other', external: true } },
    secrets: { key: { name: 'real', external: true } }, configs: { site: { file: join(folder, 'site.conf') } },
  })
})

test('"x-" marks an extension key, but is ordinary in a name', t => {
  const { stack } = read([`
version: "3"
services:
  x-ray: {image: a, x-note: 1, labels: {x-team: b}, environment: {x-e: f}, networks: {x-net: {}}}
networks: {x-net: {x-note: 2}}
`])
  t.deepEqual(plain(stack), {
    version: '3.13', networks: { 'x-net': {} },
    services: { 'x-ray': { image: 'a', 'x-note': 1, labels: { 'x-team': 'b' }, environment: { 'x-e': 'f' }, networks: { 'x-net': {} } } },
  })
})

test("line endings, a byte order mark and UTF-16 do not change a file's meaning", t => {
  const text = '# ours\nservices:\n  web: {image: a}\n'
  for (const saved of [text.replaceAll('\n', '\r'), text.replaceAll('\n', '\r\n'), `\uFEFF${text}`, Buffer.from(`\uFEFF${text}`, 'utf16le')]) {
    t.deepEqual(read([saved]).stack.services, { web: { image: 'a' } })
  }
})

test('a later file overrides: ports by number, volumes by target, and other lists are joined', t => {
  const { stack } = read([`
services:
  web: {image: a, command: a b, ports: ["80:1", "90:9"], volumes: ["a:/a", "b:/b"], environment: {A: 1, B: 2}, cap_add: [X]}
  db: {image: db}
`, `
services:
  web: {image: b, command: c, ports: ["80:2"], volumes: ["c:/a"], environment: [B=3], cap_add: [Y]}
  cache: {image: c}
`])
  t.deepEqual(plain(stack.services), {
    web: { image: 'b', command: ['c'], cap_add: ['X', 'Y'], environment: { A: '1', B: '3' },
      ports: [{ mode: 'ingress', target: 2, published: 80, protocol: 'tcp' }, { mode: 'ingress', target: 9, published: 90, protocol: 'tcp' }],
      volumes: [{ type: 'volume', source: 'c', target: '/a' }, { type: 'volume', source: 'b', target: '/b' }] },
    db: { image: 'db' }, cache: { image: 'c' },
  })
})

for (const [what, text, line, why] of [
  ['an unknown key', 'services:\n  web:\n    image: a\n    imagee: b', 4,
    /services\.web\.imagee: unknown key "imagee"; valid keys: cap_add, .*, image, /],
  ['a wrong type', 'services:\n  web:\n    image: a\n    deploy:\n      replicas: many', 5,
    /deploy\.replicas: must be an integer/],
  ['a variable that is missing', 'services:\n  web:\n    image: a:${TAG:?say which}', 3, /required variable TAG is missing a value: say which/],
  ['a port without a number', 'services:\n  web:\n    ports: ["a:b"]', 3, /"a:b" has no target port/],
  ['a time without a unit', 'services:\n  web:\n    stop_grace_period: "5"', 3, /invalid duration "5"/],
  ['no YAML', 'services:\n  web: [', 2, /./],
] as const) {
  test(`${what} is refused with file and line`, t => {
    const { message } = t.throws(() => read([text]), { code: 'TM_USAGE' })!
    t.regex(message, new RegExp(`0\\.yml:${line}: `), message)
    t.regex(message, why)
  })
}

test('an unset variable counts as empty, and its location is reported', t => {
  const { stack, warnings } = read(['services:\n  web:\n    image: a$TAG'])
  t.is(stack.services?.['web']?.image, 'a')
  t.regex(warnings.join(), /0\.yml:3: the variable TAG is not set/)
})
