// Converts the body of POST /containers/create to a task and its settings. Most fields come from the option table.
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { labelsOf } from '../../base/schemas.ts'
import { PERMITTED_LABEL, splitPermittedLabel } from '../../cluster/networks/permitted.ts'
import { DOCKER_API_LABEL, splitDockerApiLabel } from '../../cluster/services/spec/docker-socket.ts'
import { loggingOf } from '../../cluster/services/spec/log-options.ts'
import { OPTION_ENTRIES_MAX } from '../../cluster/services/spec/limits.ts'
import { taskTemplate, WORD_OCTETS_MAX } from '../../cluster/services/spec/task-template.ts'
import type { Control } from '../../daemon/control.ts'
import type { ContainerSettings } from '../../daemon/runtime/containers/containers.ts'
import type { ImageFacts } from '../../daemon/runtime/images/image-config.ts'
import type { TaskSpec } from '../../daemon/runtime/tasks/views.ts'
import { GRACE_MS_MAX } from '../limits.ts'
import { type JsonObject, setAt } from '../values/paths.ts'
import { OPTIONS } from '../options/table.ts'
import { taskRun } from '../schema/schema.ts'
import { check } from '../http/http.ts'
import { decode } from './body.ts'
import { readMounts } from './container-mounts.ts'
import { readNetworks, readPorts } from './container-networking.ts'
import type { Fields } from '../options/fields.ts'
import { checkHostConfig, readHostOptions, readRestartPolicy, readSecurityOptions } from './host-config.ts'
import { inheritable, splitInherited } from './image-labels.ts'
import { consoleSize } from './terminal-size.ts'

const template = taskTemplate.extend({
  user: taskRun.shape.user,
  hostname: z.string().regex(/^\w[\w.-]{0,63}$/, 'must be up to 64 letters, digits, "_", "-" or "."').optional(),
  labels: labelsOf(z.string().max(WORD_OCTETS_MAX), OPTION_ENTRIES_MAX),
})

/** Leaves its warnings in `config`. @throws UsageError or NotFoundError */
export function parseContainer(control: Control, config: Fields,
  image: ImageFacts): { spec: TaskSpec; settings: ContainerSettings } {
  const host = config.child('HostConfig')
  checkHostConfig(host)
  checkConfig(config)
  const { hostNetwork, networkContainer, ...networking } = readNetworks(control, config)
  const request = { ...readConfigOptions(config), ...readHostOptions(host), ...readCommand(config, image),
    ...readLabels(config, image), ...readLogging(host), env: readEnv(config, image), hostNetwork, image: image.Id,
    mounts: readMounts(control, config), stopGraceMs: readStopTimeout(config) }
  if (networkContainer !== undefined) {
    if (request.permittedAddresses?.length) {
      throw new UsageError('conflicting options: permitted addresses and the container type network mode; specify them '
        + 'for the container that has the network')
    }
    Object.assign(request, { dnsSearch: undefined, dnsOptions: undefined })
  }
  const isOnce = config.flag('StdinOnce')
  const stdin = !config.flag('OpenStdin') ? 'none' : isOnce ? 'once' : 'open'
  const autoRemove = host.flag('AutoRemove') ?? false
  const { ConsoleSize: window } = decode(z.object({ ConsoleSize: consoleSize }),
    { ConsoleSize: host.show('ConsoleSize', host.any('ConsoleSize')) })
  const settings = { ...networking, autoRemove, ...window && { window }, ports: readPorts(config, image),
    restart: readRestartPolicy(host, autoRemove), ...readSecurityOptions(host) }
  const { HostConfig: _, NetworkingConfig: __, ...shown } = config.submitted()
  return {
    spec: { ...check(template, JSON.parse(JSON.stringify(request))), imageName: config.text('Image'), stdin,
      networks: [], networkContainer, awaitsClient: false, promiscuous: false, remove: false },
    settings: { ...settings, config: shown, hostConfig: host.submitted() },
  }
}

function checkConfig(config: Fields): void {
  // They only specify which streams a client attaches to.
  for (const name of ['AttachStdin', 'AttachStdout', 'AttachStderr', 'ArgsEscaped']) config.flag(name)
  config.ignore('Domainname', 'specify the full name as Hostname', 'text')
  config.refuse('MacAddress', 'the MAC address follows from the IP address, so remove it')
  config.child('Healthcheck').ignore('StartInterval', 'a starting container is checked every 2 seconds', 'number')
}

function readConfigOptions(config: Fields): JsonObject {
  const request: JsonObject = {}
  for (const { codec, configPath, field } of OPTIONS) {
    const [name, parent] = configPath?.split('.').reverse() ?? []
    if (name !== undefined) setAt(request, field, codec.fromDocker!(parent ? config.child(parent) : config, name))
  }
  return request['noHealthcheck'] === true ? { ...request, health: undefined } : request
}

/** As in Docker, an empty entrypoint keeps the image's command, and [""] clears both. */
function readCommand(config: Fields, { Config }: ImageFacts): { entrypoint: string[]; command: string[] } {
  const wordsOf = (name: string): string[] | undefined => {
    const value = config.any(name)
    return typeof value === 'string' ? [value] : config.texts(name)
  }
  const given = wordsOf('Entrypoint')
  const entrypoint = given ?? (config.has('Entrypoint') ? [] : Config?.Entrypoint)
  const command = wordsOf('Cmd') ?? (given === undefined ? Config?.Cmd : null)
  return { entrypoint: config.show('Entrypoint', entrypoint ?? null) ?? [],
    command: config.show('Cmd', command ?? null) ?? [] }
}

/** A name without a value unsets the image's variable. Only those are stored to be shown; the record has the rest. */
function readEnv(config: Fields, { Config }: ImageFacts): string[] {
  const given = config.texts('Env') ?? []
  const nameOf = (entry: string): string => entry.split('=', 1)[0]!
  const names = new Set(given.map(nameOf))
  config.show('Env', given.filter(entry => !entry.includes('=')))
  return [...given, ...Config?.Env?.filter(entry => !names.has(nameOf(entry))) ?? []].filter(one => one.includes('='))
}

/** The labels of the image are only shown: image-labels.ts. */
function readLabels(config: Fields,
  { Config }: ImageFacts): Pick<TaskSpec, 'dockerApi' | 'labels' | 'permittedAddresses'> {
  const { copied, own: given } = splitInherited(config.mapping('Labels') ?? {})
  const { dockerApi, labels } = splitDockerApiLabel(given)
  const options = Object.entries(given).filter(([key]) => key === DOCKER_API_LABEL || key === PERMITTED_LABEL)
  config.show('Labels', { ...inheritable(Config?.Labels), ...copied, ...Object.fromEntries(options) })
  return { dockerApi, ...splitPermittedLabel(labels) }
}

function readLogging(host: Fields): object {
  const driver = host.child('LogConfig')
  const { fields, warnings } = loggingOf(driver.text('Type'), driver.mapping('Config'))
  for (const warning of warnings) host.warn('LogConfig', `is not fully applied: ${warning}`)
  host.show('LogConfig', undefined) // the options of other drivers may be credentials
  return fields
}

function readStopTimeout(config: Fields): number | undefined {
  const seconds = config.number('StopTimeout')
  return seconds === undefined ? undefined : seconds < 0 ? GRACE_MS_MAX : seconds * 1000
}
