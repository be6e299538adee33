// Values of each option for round-trip.test-kit.ts. A simple value is written alike in all formats, and a boolean
// option needs no entry here.
import { BOOLEAN } from './codecs.ts'
import type { Field, Option } from './option.ts'

export type Sample = Readonly<{
  /** In a request. */
  value: unknown
  /** The values of its flag. */
  words?: readonly string[]
  /** The values of its --NAME-rm flag, if adding it again would add a second entry. */
  keys?: readonly string[]
  yaml?: unknown
  /** Other options that it requires, or with null excludes. */
  needs?: Partial<Record<Field, Sample | null>>
}>

/** YAML or the interpolation of variables could take these for something else. */
const AWKWARD = ['no', 'on', '1e3', '0440', '1_000', '1:30', '~', 'null', '2001-01-01', '$HOME', '${A}$$', '', ' a ',
  'a\n\n', '- a: #b', '"\'\\', '\u00a0', 'a\u0085\u2028\u007f\u001b', '<<']
const awkward = Object.fromEntries(AWKWARD.map((text, n) => [`K${99 - n}`, text]))

const plain = (...values: unknown[]): Sample[] => values.map(value => ({ value }))
const none = (...fields: Field[]) => Object.fromEntries(fields.map(field => [field, null]))
const bytes = (value: number, text: string): Sample[] => [{ value, words: [text], yaml: text }]
const command = (...value: string[]): Sample => ({ value, words: [value.map(word => `'${word}'`).join(' ')] })

const HEALTH_TIMES: Field[] = ['health.intervalMs', 'health.timeoutMs', 'health.retries', 'health.startPeriodMs']
const POLICIES = ['parallelism', 'delayMs', 'order', 'failureAction', 'monitorMs', 'maxFailureRatio']
  .flatMap((name): Field[] => [`update.${name}`, `rollback.${name}`])
const SOCKET = '/var/run/docker.sock'
const JOB: Sample = { value: 'replicated-job', needs: none(...POLICIES) }
const CRUN: Sample = { value: 'crun' }
const ROOTFS: Sample = { value: '/srv/root' }
const PROGRAM = { ...none('image', 'devices', 'entrypoint', 'noHealthcheck', ...HEALTH_TIMES),
  command: command('app', '-v') }
const STACK_VOLUME = { 'com.docker.stack.namespace': 's' }

const SAMPLES: Partial<Record<Field, Sample[]>> = {
  'name': plain('s_web'),
  'mode': [{ value: 'replicated' }, JOB,
    { value: 'global', needs: none('replicas', 'maxReplicasPerNode', 'placementPrefs') }],
  'replicas': plain(0, 3),
  'maxConcurrent': [{ value: 2, needs: { ...JOB.needs, mode: JOB, replicas: { value: 5 } } }],
  'networks': [{
    value: [{ network: 'mynet', aliases: ['web', 'www', 'a'] }, { network: 'back', aliases: ['web'] }],
    words: ['mynet,alias=web,alias=www,alias=a', 'name=back,alias=web'],
    keys: ['mynet', 'back'],
    yaml: { mynet: { aliases: ['www', 'a'] }, back: null },
  }],
  'ports': [{
    value: [{ target: 80 }, { target: 53, published: 5353, protocol: 'udp', mode: 'host' }],
    words: ['80', 'host,5353:53/udp'],
    keys: ['80', '53/udp'],
    yaml: [80, { target: 53, published: 5353, protocol: 'udp', mode: 'host' }],
  }, {
    value: [{ target: 80, published: 8080, source: 'preserve', allow: ['192.0.2.0/24'] },
      { target: 81, published: 8081, hostIp: '127.0.0.1' }, { target: 82, published: 8082, family: 'ipv4' }],
    words: ['published=8080,target=80,source=preserve,allow=192.0.2.0/24', '127.0.0.1:8081:81',
      'published=8082,target=82,family=ipv4'],
    yaml: ['published=8080,target=80,source=preserve,allow=192.0.2.0/24', '127.0.0.1:8081:81',
      { target: 82, published: 8082, family: 'ipv4', source: 'node' }],
  }],
  'endpointMode': [{ value: 'vip' }, { value: 'dnsrr', needs: none('ports') }],
  'labels': plain({ b: '1', a: '' }, awkward),
  'image': plain('web:1', 'docker.io/library/web:1', 'registry.test:5000/team/web:2', `web:1@sha256:${'a'.repeat(64)}`),
  'entrypoint': [command('sh', '-c')],
  'command': [command('serve', '$PORT', 'a b', 'no', '')],
  'runtime': [{ ...CRUN, needs: { ...PROGRAM, rootfs: ROOTFS } }],
  'rootfs': [{ ...ROOTFS, needs: { ...PROGRAM, runtime: CRUN } }],
  'env': [{ Z: '1', A: '', SLOT: '{{.Task.Slot}}' }, awkward]
    .map(yaml => ({ value: Object.entries(yaml).map(entry => entry.join('=')), yaml })),
  'workdir': plain('/srv/$app'),
  'user': plain('1000', '1:2'),
  'hostname': plain('no', 'h-{{.Task.Slot}}'),
  'stopGraceMs': plain(0, 1500, 10_000, 3_723_000),
  'stopSignal': plain('SIGINT', '3'),
  'capAdd': plain(['sys_time', 'CAP_NET_ADMIN']),
  'capDrop': plain(['ALL'], ['MKNOD', 'chown']),
  'groups': plain(['video', '44']),
  'sysctls': plain({ 'net.core.somaxconn': '1024', 'kernel.sem': '1 2 3 4' }),
  'hosts': plain(['db:10.0.0.5', 'a:::1', 'db:10.0.0.4', 'node:host-gateway']),
  'devices': [{ value: ['/dev/fuse', '/dev/serial/by-path/pci-0000:00:14.0-usb-0:2:1.0:/dev/zigbee:rw', '/dev/sda:r'],
    keys: ['/dev/fuse', '/dev/serial/by-path/pci-0000:00:14.0-usb-0:2:1.0', '/dev/sda'] }],
  'envUnset': [{ value: ['GONE', 'ALSO_GONE'], yaml: { GONE: null, ALSO_GONE: null } }],
  'dns': plain(['10.0.0.2', '10.0.0.1']),
  'dnsSearch': plain(['b.test', 'a.test'], ['.']),
  'dnsOptions': plain(['rotate', 'ndots:2']),
  'containerLabels': plain({ k: 'v' }, { ...awkward, '<<': 'a', 'no': 'b' }),
  'logDriver': [{ value: 'local' }, { value: 'none', needs: none('logOptions') }],
  'logOptions': plain({ 'max-size': '1m', 'max-file': '3' }),
  'secrets': [{
    value: [{ name: 'key' }, { name: 'cert', target: 'tls/cert', uid: 0, gid: 7, mode: 0o440 }],
    words: ['key', 'source=cert,target=tls/cert,uid=0,gid=7,mode=0440'],
    keys: ['key', 'cert'],
    yaml: ['key', { source: 'cert', target: 'tls/cert', uid: '0', gid: 7, mode: 0o440 }],
  }],
  'configs': [{ value: [{ name: 'site' }], words: ['site'], keys: ['site'], yaml: ['site'] }],
  'mounts': [{
    value: [{ type: 'tmpfs', target: '/z', sizeOctets: 1 << 20 }, { target: '/anonymous' },
      { source: 's_data', target: '/data', noCopy: true, labels: STACK_VOLUME },
      { type: 'bind', source: '/etc', target: '/host', propagation: 'rslave', readOnly: true }],
    words: ['type=tmpfs,target=/z,tmpfs-size=1m', 'target=/anonymous',
      'source=s_data,target=/data,volume-nocopy,volume-label=com.docker.stack.namespace=s',
      'type=bind,source=/etc,target=/host,bind-propagation=rslave,readonly'],
    yaml: [{ type: 'tmpfs', target: '/z', tmpfs: { size: '1m' } }, '/anonymous', 'data:/data:nocopy',
      '/etc:/host:ro,rslave'],
  }],
  'dockerApi': ['full', 'read-only'].map(value => ({
    value,
    yaml: { 'tapmesh.docker-api': value },
    needs: {
      mounts: { value: [{ type: 'bind', source: SOCKET, target: SOCKET }],
        words: [`type=bind,source=${SOCKET},target=${SOCKET}`], yaml: [`${SOCKET}:${SOCKET}`] },
    },
  })),
  'permittedAddresses': [{
    value: ['10.0.1.200', 'fd00:7::/64'],
    words: ['10.0.1.200', 'fd00:7::/64'],
    yaml: { 'tapmesh.permitted-addresses': '10.0.1.200, fd00:7::/64' },
  }],
  'onNodeLoss': [
    { value: 'wait', yaml: { 'tapmesh.on-node-loss': 'wait' }, needs: none('update.order', 'rollback.order') },
  ],
  'resources.limitMemoryOctets': [...bytes(1.5 * 2 ** 30, '1.5g'), ...bytes(2 ** 50, '1p')],
  'resources.limitNanoCpus': bytes(1.5e9, '1.5'),
  'resources.limitPids': plain(100),
  'resources.reserveMemoryOctets': bytes(8 << 20, '8M'),
  'resources.reserveNanoCpus': bytes(1e8, '0.1'),
  'resources.ulimits': [{
    value: [{ name: 'nproc', soft: 10, hard: -1 }, { name: 'core', soft: 0, hard: 0 }],
    words: ['nproc=10:-1', 'core=0'],
    yaml: { nproc: { soft: 10, hard: -1 }, core: 0 },
  }],
  'health.command': [{ value: ['/bin/sh', '-c', 'test $A'], words: ['test $A'], yaml: 'test $A' }],
  'health.tcpPort': [{ value: 80, needs: none('health.command', 'noHealthcheck') }],
  'health.intervalMs': plain(100, 30_000),
  'health.timeoutMs': plain(1500),
  'health.retries': plain(1, 3),
  'health.startPeriodMs': plain(90_000),
  'noHealthcheck': [{ value: true, needs: none('health.command', 'health.tcpPort', ...HEALTH_TIMES) }],
  'constraints': plain(['node.role == manager', 'engine.labels.a!=b', 'node.platform.os==linux']),
  'placementPrefs': [{ value: ['spread=node.labels.zone', 'spread=node.labels.rack'],
    yaml: [{ spread: 'node.labels.zone' }, { spread: 'node.labels.rack' }] }],
  'maxReplicasPerNode': plain(2),
  'restart.condition': plain('any', 'on-failure', 'none'),
  'restart.delayMs': plain(0, 5000, 250),
  'restart.maxAttempts': plain(3),
  'restartWindowMs': plain(120_000),
  ...Object.fromEntries(['update', 'rollback'].flatMap(kind => [
    [`${kind}.parallelism`, plain(0, 1, 4)],
    [`${kind}.delayMs`, plain(0, 2500)],
    [`${kind}.order`, plain('start-first', 'stop-first')],
    [`${kind}.failureAction`, plain('continue', 'pause')],
    [`${kind}.monitorMs`, plain(5000, 61_000)],
    [`${kind}.maxFailureRatio`, plain(0.1, 1)],
  ])),
  'scheduler': plain('wrr', 'maglev'),
  'nearest': ['node', 'node.labels.zone']
    .map(value => ({ value, yaml: { 'tapmesh.lb-nearest': value }, needs: none('endpointMode') })),
  'weights': plain({ 1: 5 }),
}

export function samplesOf({ codec, field }: Option): Sample[] {
  return SAMPLES[field] ?? (codec === BOOLEAN ? plain(true) : [])
}
