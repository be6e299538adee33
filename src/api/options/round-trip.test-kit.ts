// Takes random specifications through every format, on a real daemon. The table decides how each option is written.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { effectOf, hasSameEffect } from '../../cluster/services/spec/effect.ts'
import { clusterLab } from '../cli/cli.test-kit.ts'
import { serveDocker } from '../docker/docker.test-kit.ts'
import type { Field, Option } from './option.ts'
import { isObject, type JsonObject, setAt, valueAt } from '../values/paths.ts'
import { type Sample, samplesOf } from './samples.test-kit.ts'
import { OPTIONS } from './table.ts'

type Spec = ReadonlyMap<Option, Sample>
type Route = 'api' | 'flags' | 'stack' | 'config' | 'docker'

const NAME = 's_web'
/** The others are further spellings of these, or apply only to `run` or an update. */
export const STORED = OPTIONS.filter(({ field, inspectPath }) => inspectPath !== undefined && field !== 'force')
const REQUIRED: readonly Field[] = ['name', 'image', 'labels', 'networks']
const optionOf = (field: string): Option => STORED.find(option => option.field === field)!
/** Stack files cannot specify these. */
const isRare = ({ composeKey, field }: Option): boolean => composeKey === undefined && field !== 'name'

/** The last option wins a conflict. */
function specOf(samples: readonly (Sample | undefined)[]): Spec {
  const spec = new Map(STORED.flatMap((option, n) => samples[n] === undefined ? [] : [[option, samples[n]] as const]))
  for (const option of STORED.toReversed()) {
    for (const [field, sample] of Object.entries(spec.get(option)?.needs ?? {})) {
      if (sample == null) spec.delete(optionOf(field))
      else spec.set(optionOf(field), sample)
    }
  }
  // A stack adds these.
  const image = spec.get(optionOf('image'))?.value
  const labels = { ...spec.get(optionOf('labels'))!.value as object, 'com.docker.stack.namespace': 's',
    ...image !== undefined && { 'com.docker.stack.image': image } }
  spec.set(optionOf('labels'), { value: labels })
  return Object.assign(spec, {
    [fc.toStringMethod]: () => JSON.stringify([...spec].map(([one, { value }]) => [one.field, value])),
  })
}

export const randomSpecs = fc.tuple(...STORED.map(option => {
  const sample = fc.constantFrom(...samplesOf(option))
  if (REQUIRED.includes(option.field)) return sample
  return fc.oneof({ arbitrary: fc.constant(undefined), weight: isRare(option) ? 10 : 2 }, sample)
})).map(specOf)

/** Every option that all formats have, with its last sample that excludes no other. */
export const fullSpec = specOf(
  STORED.map(option => isRare(option) ? undefined : samplesOf(option).findLast(({ needs }) => needs === undefined)),
)

function wordsOf({ field }: Option, { value, words }: Sample): readonly string[] {
  if (words !== undefined) return words
  if (isObject(value)) return Object.entries(value).map(entry => entry.join('='))
  return Array.isArray(value) ? value : [field.endsWith('Ms') ? `${value}ms` : String(value)]
}

function flagsOf(spec: Spec, verb: 'create' | 'update'): string[] {
  return [...spec].flatMap(([option, sample]) => {
    const flag = option.flags.find(({ only }) => only?.includes(verb) !== false)
    if (flag === undefined) return []
    const [name] = /--[\w-]+/.exec(flag.flags)!
    if (sample.value === true) return name
    if (verb === 'create' || flag.edit === undefined) return wordsOf(option, sample).flatMap(word => [name, word])
    return [...(sample.keys ?? []).flatMap(key => [`${name}-rm`, key]),
      ...wordsOf(option, sample).flatMap(word => [`${name}-add`, word])]
  })
}

function stackOf(spec: Spec): string {
  const web: JsonObject = {}
  for (const [{ composeKey, field }, { value, yaml = field.endsWith('Ms') ? `${value}ms` : value }] of spec) {
    if (composeKey === undefined) continue
    setAt(web, composeKey, isObject(yaml) ? { ...valueAt(web, composeKey) as object, ...yaml } : yaml)
  }
  const external = (...names: string[]) => Object.fromEntries(names.map(name => [name, { external: true }]))
  const stack = { services: { web }, networks: external('mynet', 'back'), secrets: external('key', 'cert'),
    configs: external('site'), volumes: { data: null } }
  return JSON.stringify(stack).replaceAll('$', () => '$$')
}

/** What the docker CLI makes of a spec: it sorts lists, adds zero values and drops fields that it does not know. */
function asDockerSendsIt(shown: JsonObject): JsonObject {
  const spec = structuredClone(shown) as any
  const { ContainerSpec: container, Networks, Placement } = spec.TaskTemplate
  const lists = ['Env', 'Mounts', 'Ulimits', 'Secrets', 'CapabilityAdd', 'CapabilityDrop', 'Groups']
    .map(name => container[name])
  for (const list of [...lists, Networks, Networks[0].Aliases, Placement.Constraints, spec.EndpointSpec.Ports]) {
    list?.sort((a: unknown, b: unknown) => JSON.stringify(a) < JSON.stringify(b) ? -1 : 1)
  }
  spec.TaskTemplate.ContainerSpec = { Init: false, DNSConfig: {}, Isolation: 'default', Privileges: {}, ...container,
    Image: container.Image.replace('docker.io/library/', '').replace(/^\w+$/, '$&:latest') }
  for (const name of Object.keys(container)) if (!GO_FIELDS.includes(name)) delete spec.TaskTemplate.ContainerSpec[name]
  for (const policy of [spec.UpdateConfig, spec.RollbackConfig]) {
    if (policy !== undefined) policy.MaxFailureRatio = Math.fround(policy.MaxFailureRatio)
  }
  return spec
}

/** The fields of ContainerSpec in Docker's Go types. */
const GO_FIELDS = ['Image', 'Labels', 'Command', 'Args', 'Hostname', 'Env', 'Dir', 'User', 'Groups', 'Privileges',
  'Init',
  'StopSignal', 'TTY', 'OpenStdin', 'ReadOnly', 'Mounts', 'StopGracePeriod', 'Healthcheck', 'Hosts', 'DNSConfig',
  'Secrets', 'Configs', 'Isolation', 'Sysctls', 'CapabilityAdd', 'CapabilityDrop', 'Ulimits', 'OomScoreAdj']

function isKnownToDocker([{ dockerPath, field }, { value }]: readonly [Option, Sample]): boolean {
  const [, name = 'Image'] = /ContainerSpec\.(\w+)/.exec(dockerPath ?? '') ?? []
  return dockerPath !== undefined && GO_FIELDS.includes(name)
    && !(field === 'ports' && JSON.stringify(value).includes('hostIp'))
}

/** `check` creates a specification by each route in `first`, and then deploys it again by all routes. */
export async function roundTripLab(t: ExecutionContext) {
  const lab = await clusterLab(t)
  const { client, control, folder } = lab
  const docker = await serveDocker(t, lab)
  // The generation shows whether tasks would be replaced, so none has to run.
  await client.updateNode('self', { availability: 'pause' })
  await client.createNetwork({ name: 'back' })
  for (const name of ['key', 'cert']) await client.createSecret({ name, data: btoa('a') })
  await client.createConfig({ name: 'site', data: btoa('a') })

  async function run(...words: string[]): Promise<string> {
    const { code, stderr, stdout } = await lab.run(...words)
    if (code !== 0) throw new Error(`${words.join(' ')}: ${stderr}`)
    return stdout
  }
  function file(text: string): string {
    writeFileSync(join(folder, 'stack.yml'), text)
    return join(folder, 'stack.yml')
  }

  async function check(spec: Spec, first: readonly Route[]): Promise<void> {
    const request: JsonObject = {}
    for (const [{ field }, { value }] of spec) setAt(request, field, value)
    const { name: _, ...replacement } = request
    await client.createService(request)
    const expected = control.services.specsOf(NAME).current
    const sent = asDockerSendsIt((await docker.get(`/services/${NAME}?insertDefaults=1`)).Spec)
    const deploy: Record<Route, (version?: number) => Promise<unknown>> = {
      api: version => version ? client.replaceService(NAME, replacement) : client.createService(request),
      flags: version =>
        version
          ? run('service', 'update', '-d', ...flagsOf(spec, 'update'), NAME)
          : run('service', 'create', '-d', ...flagsOf(spec, 'create'), '--', ...request['command'] as string[] ?? []),
      stack: () => run('stack', 'deploy', '-c', file(stackOf(spec)), 's'),
      config: async () =>
        run('stack', 'deploy', '-c', file(await run('stack', 'config', '-c', file(stackOf(spec)))), 's'),
      async docker(version) {
        await docker.post(version ? `/services/${NAME}/update?version=${version}` : '/services/create', sent)
        const { Spec } = await docker.get(`/services/${NAME}`)
        for (const [name, value] of Object.entries(sent)) t.like(Spec, { [name]: value }, 'returned as submitted')
      },
    }
    const routes = (Object.keys(deploy) as Route[])
      .filter(route => !['stack', 'config'].includes(route) || ![...spec.keys()].some(isRare))
    const isJob = request['mode'] === 'replicated-job'
    async function verify(what: string): Promise<number> {
      const { generation, version } = await client.service(NAME)
      const { current } = control.services.specsOf(NAME)
      // Each update runs a job again.
      const task = { ...current.task,
        job: current.task.job && { ...current.task.job, startedAt: expected.task.job!.startedAt } }
      if (!hasSameEffect({ ...current, task }, expected) || (generation > 1 && !isJob)) {
        throw new Error(`${what}: generation ${generation}\n${effectOf(task)}\n${effectOf(expected.task)}\n`
          + [current, expected].map(one => JSON.stringify({ ...one, task: undefined })).join('\n'))
      }
      return version
    }
    for (const creator of first.filter(route => routes.includes(route))) {
      if (creator === 'docker' && ![...spec].every(isKnownToDocker)) continue
      // Docker has no job without a limit.
      if (creator === 'docker' && isJob && request['maxConcurrent'] === undefined) continue
      await client.removeService(NAME)
      await deploy[creator]()
      let version = await verify(`created by ${creator}`)
      for (const route of routes.toReversed()) {
        await deploy[route](version)
        version = await verify(`created by ${creator}, deployed again by ${route}`)
      }
    }
  }

  return {
    ...lab,
    async check(spec: Spec, first: readonly Route[] = ['flags', 'stack', 'config', 'docker']): Promise<void> {
      for (const { id } of await client.services()) await client.removeService(id)
      await check(spec, first)
    },
  }
}
