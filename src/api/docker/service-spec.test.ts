import test from 'ava'
import { UsageError } from '../../base/errors.ts'
import fc from '../../base/fast-check.test-kit.ts'
import { WARNINGS_MAX } from '../options/fields.ts'
import { parseServiceSpec } from './service-spec.ts'

const CONTAINER = 'TaskTemplate.ContainerSpec'

/** A minimal spec with a value at a path, in which "0" stands for a list. */
function specWith(path: string, value: unknown): object {
  const spec: any = { TaskTemplate: { ContainerSpec: { Image: 'web', Mounts: [{ Target: '/data' }] }, Networks: [{ Target: 'net' }] },
    EndpointSpec: { Ports: [{ TargetPort: 80 }] } }
  const keys = path.split('.')
  const parent = keys.slice(0, -1).reduce((at, key, n) => at[key] ??= keys[n + 1] === '0' ? [] : {}, spec)
  parent[keys.at(-1)!] = value
  return spec
}
const shown = (path: string): string => path.replaceAll('.0', '[0]')

const REFUSED: [path: string, value: unknown][] = [
  [`${CONTAINER}.Privileges.SELinuxContext.Type`, 'spc_t'], [`${CONTAINER}.Privileges.Seccomp.Mode`, 'custom'],
  [`${CONTAINER}.Privileges.AppArmor.Mode`, 'default'], [`${CONTAINER}.Privileges.CredentialSpec`, { File: 'f' }],
  [`${CONTAINER}.Privileges.Future`, true], [`${CONTAINER}.Isolation`, 'hyperv'], [`${CONTAINER}.Image`, ''],
  [`${CONTAINER}.Mounts.0.VolumeOptions.Subpath`, 'a'], [`${CONTAINER}.Mounts.0.BindOptions.NonRecursive`, true],
  [`${CONTAINER}.Mounts.0.VolumeOptions.DriverConfig.Name`, 'rexray'], [`${CONTAINER}.Configs.0.Runtime`, {}],
  [`${CONTAINER}.Secrets.0.File.UID`, 'root'], [`${CONTAINER}.Healthcheck.Test`, ['true']], [`${CONTAINER}.Env`, 'A=b'],
  ['TaskTemplate.Resources.Reservations.GenericResources', [{ DiscreteResourceSpec: { Kind: 'gpu', Value: 1 } }]],
  ['TaskTemplate.Runtime', 'plugin'], ['TaskTemplate.ForceUpdate', -1], ['Mode', 'global'],
]
const IGNORED: [path: string, value: unknown][] = [
  [`${CONTAINER}.OomScoreAdj`, 5], [`${CONTAINER}.Env`, ['NAME: VALUE']],
  [`${CONTAINER}.Healthcheck.StartInterval`, 1e9],
  [`${CONTAINER}.Mounts.0.Consistency`, 'cached'], [`${CONTAINER}.Mounts.0.Future`, 1], ['Future', { a: 'b' }],
  ['TaskTemplate.Placement.Platforms', [{ OS: 'linux' }]], ['TaskTemplate.Networks.0.DriverOpts', { a: 'b' }],
  ['TaskTemplate.Placement.Preferences.0.Spread.SpreadDescriptor', 'zone'], ['EndpointSpec.Ports.0.Name', 'http'],
]

test('a field that cannot be applied is refused, or named in one warning', t => {
  for (const [path, value] of REFUSED) {
    t.throws(() => parseServiceSpec(specWith(path, value)),
      { instanceOf: UsageError, message: (text: string) => text.startsWith(`${shown(path)} `) }, path)
  }
  for (const [path, value] of IGNORED) {
    t.deepEqual(parseServiceSpec(specWith(path, value)).warnings.map(line => line.split(' ')[0]), [shown(path)])
  }
})

test("Go's zero values cause no warning, and warnings are limited", t => {
  const zeros = { CredentialSpec: null, SELinuxContext: { Disable: false, User: '' }, NoNewPrivileges: false }
  t.deepEqual(parseServiceSpec(specWith(`${CONTAINER}.Privileges`, zeros)).warnings, [])
  const many = Object.fromEntries(Array.from({ length: 1000 }, (_, n) => [`Field${n}`, 1]))
  t.is(parseServiceSpec(specWith('UpdateConfig', many)).warnings.length, WARNINGS_MAX + 1)
})

test('any JSON in any field gives a request or a usage error', async t => {
  const paths = [...REFUSED, ...IGNORED].map(([path]) => path).concat('Labels', 'UpdateConfig.MaxFailureRatio',
    'Mode.Replicated.Replicas', `${CONTAINER}.Mounts.0.TmpfsOptions.Options`, `${CONTAINER}.Ulimits.0.Soft`)
    .flatMap(path => path.split('.').map((_, n, keys) => keys.slice(0, n + 1).join('.')))
  await fc.assert(fc.property(fc.constantFrom(...paths), fc.jsonValue({ maxDepth: 2 }), (path, value) => {
    try {
      parseServiceSpec(specWith(path, value))
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
    }
  }), { numRuns: Number(process.env['FUZZ_INPUTS'] ?? 1000) })
  t.pass()
})

test('the lines of Hosts are limited before each of their names gets a copy of the address', t => {
  const parse = (...lines: string[]) => parseServiceSpec(specWith(`${CONTAINER}.Hosts`, lines))
  t.is(parse(`10.0.0.1${' a'.repeat(255)}`, '::1 b').input.hosts!.length, 256)
  for (const lines of [[`10.0.0.1${' a'.repeat(256)}`, '::1 b'], [`10.0.0.1${' a'.repeat(1000)}`]]) {
    t.throws(() => parse(...lines), { instanceOf: UsageError, message: /Hosts must have at most 256 names$/ })
  }
  t.throws(() => parse(`${'1'.repeat(1000)} a`), { instanceOf: UsageError, message: /Hosts must have entries/ })
})
