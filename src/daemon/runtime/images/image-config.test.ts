// How an image's configuration combines with a task's own settings.
import test from 'ava'
import type { TaskSpec } from '../tasks/views.ts'
import { type ImageFacts, inImage, platformFault, signalNumber, withRawConfig } from './image-config.ts'

const facts = (Config: ImageFacts['Config'], more: Partial<ImageFacts> = {}): ImageFacts => ({ Id: 'ab', Config, ...more })
const spec = (change: Partial<TaskSpec> = {}): TaskSpec => ({ image: 'app', networks: [], command: [], env: [],
  stopGraceMs: 0, labels: {}, runtime: 'process', tty: false, stdin: 'none', awaitsClient: false, promiscuous: false,
  remove: false, ...change })
const APP = facts({ Entrypoint: ['/entry'], Cmd: ['serve', '-f'], Env: ['A=image', 'PATH=/bin'], User: 'web', WorkingDir: '/srv',
  Volumes: { '/data': {}, '/more/': {} }, StopSignal: 'SIGQUIT' })

const commands: [what: string, change: Partial<TaskSpec>, command: string[]][] = [
  ['its own', {}, ['/entry', 'serve', '-f']],
  ['arguments take the place of its command', { command: ['help'] }, ['/entry', 'help']],
  ['an entrypoint comes without its command', { entrypoint: ['sh'] }, ['sh']],
  ['both', { entrypoint: ['sh'], command: ['-c', 'x'] }, ['sh', '-c', 'x']],
  ['an empty word is no entrypoint', { entrypoint: [''], command: ['echo', 'ran'] }, ['echo', 'ran']],
  ['none but arguments', { entrypoint: [], command: ['ls'] }, ['ls']],
]
for (const [what, change, command] of commands) {
  test(`the command: ${what}`, t => t.deepEqual(inImage(spec(change), APP, '/mnt').command, command))
}

test('all other settings come from the image, unless the task specifies them', t => {
  t.like(inImage(spec(), APP, '/mnt'), { rootfs: '/mnt', runtime: 'crun', env: ['A=image', 'PATH=/bin'], user: 'web',
    workdir: '/srv', unpacked: { id: 'ab', stopSignal: 3 },
    mounts: [{ type: 'volume', target: '/data' }, { type: 'volume', target: '/more' }] })
  const own = { env: ['A=own'], user: '0', workdir: '/', mounts: [{ type: 'tmpfs' as const, target: '/data' }] }
  t.like(inImage(spec(own), APP, '/mnt'), { env: ['A=image', 'PATH=/bin', 'A=own'], user: '0', workdir: '/',
    mounts: [{ type: 'tmpfs', target: '/data' }, { type: 'volume', target: '/more' }] })
})

test('an image without a command needs one', t => {
  t.throws(() => inImage(spec({ imageName: 'app:1' }), facts(null), '/mnt'),
    { message: /app:1 has no default command/ })
})

test('its health check applies, unless it is replaced or disabled', t => {
  const checked = facts({ Cmd: ['x'] }, { Healthcheck: { Test: ['CMD-SHELL', 'true'], Interval: 2e9, Retries: 0 } })
  t.deepEqual(inImage(spec(), checked, '/mnt').health, { command: ['/bin/sh', '-c', 'true'], tcpPort: null,
    intervalMs: 2000, timeoutMs: 30_000, startPeriodMs: 0, retries: 3 })
  t.is(inImage(spec({ noHealthcheck: true }), checked, '/mnt').health, undefined)
  t.is(inImage(spec(), { ...checked, Healthcheck: { Test: ['NONE'] } }, '/mnt').health, undefined)
})

const signals: [text: string, number: number][] = [['SIGQUIT', 3], ['quit', 3], ['3', 3], ['SIGRTMIN+3', 37], ['SIGRTMAX-1', 63],
  ['', 15], ['SIGNOTHING', 15], ['0', 15], ['99', 15]]
for (const [text, number] of signals) {
  test(`signal ${JSON.stringify(text)}`, t => t.is(signalNumber(text), number))
}

test('programs of another architecture run if the kernel has an interpreter for them', t => {
  const arm = facts(null, { Os: 'linux', Architecture: 'arm64' })
  t.regex(platformFault(arm, 'x64', () => false)!, /\(linux\/arm64\) does not match the detected host platform \(linux\/amd64\)$/)
  t.is(platformFault(arm, 'x64', path => path === '/proc/sys/fs/binfmt_misc/qemu-aarch64'), null)
  t.is(platformFault(arm, 'arm64', () => false), null)
  t.is(platformFault(facts(null), 'x64', () => false), null)
  t.regex(platformFault(facts(null, { Os: 'windows', Architecture: 'amd64' }), 'x64', () => true)!, /windows\/amd64/)
})

test('given parts of a check replace those of the image, and the others are inherited', t => {
  const image = facts({ Cmd: ['x'] }, { Healthcheck: { Test: ['CMD', 'own'], Interval: 2e9, Retries: 7 } })
  const own = { command: ['own'], tcpPort: null, intervalMs: 2000, timeoutMs: 30_000, startPeriodMs: 0, retries: 7 }
  const merged = (health: object) => inImage(spec({ health } as Partial<TaskSpec>), image, '/mnt').health
  t.deepEqual(merged({ startPeriodMs: 120_000 }), { ...own, startPeriodMs: 120_000 })
  t.deepEqual(merged({ command: [], tcpPort: null, retries: 3 }), { ...own, retries: 3 })
  t.deepEqual(merged({ command: ['given'] }), { ...own, command: ['given'] })
  t.deepEqual(merged({ tcpPort: 80 }), { ...own, command: [], tcpPort: 80 })
})

test('values of an image that are out of range become the default or the limit', t => {
  const Healthcheck = { Test: ['CMD', 'x'], Interval: -1, Timeout: 9e18, StartPeriod: -5, Retries: -1 }
  t.like(inImage(spec(), facts({ Cmd: ['x'] }, { Healthcheck }), '/mnt').health,
    { intervalMs: 30_000, timeoutMs: 604_800_000, startPeriodMs: 0, retries: 3 })
})

test('the check of an OCI image is in its raw configuration', t => {
  const Healthcheck = { Test: ['CMD', 'x'] }
  t.deepEqual(withRawConfig(facts(null), { config: { Healthcheck } }).Healthcheck, Healthcheck)
  t.is(withRawConfig(facts(null), undefined).Healthcheck, undefined)
})
