// What an entry of table.ts consists of.
import type { z } from 'zod'
import type { ServiceInput } from '../../cluster/services/spec/requests.ts'
import type { ShownSpec } from '../../cluster/services/shown-spec.ts'
import type { MountInput, ServiceCreate, ServiceUpdate, TaskRun } from '../client.ts'
import type { ports } from '../values/compose-ports.ts'
import type * as compose from '../values/compose.ts'
import type { Fields } from './fields.ts'

export type Requests = { run: TaskRun; create: ServiceCreate; update: ServiceUpdate }
export type Verb = keyof Requests
type Key = keyof TaskRun | keyof ServiceCreate | keyof ServiceUpdate
export type Field = Key | `${Key}.${string}`
export type Definition = 'networks' | 'volumes' | 'secrets' | 'configs'

type FlagSyntax = Readonly<{
  /** Absent: the text is the value. */
  parse?: (option: string) => (text: string) => unknown
  /** Makes the flag repeatable, and converts its values to a list or a mapping. */
  list?: (words: string[], option: string) => object
}>

export type Flag = FlagSyntax & {
  /** As commander takes them. One without a value sets its field to true, or with "=false" to false. */
  flags: string
  field: Field
  help: string
  /** Absent: all commands have it. */
  only?: readonly Verb[]
  /** What to do instead, for a command that does not have it. */
  hint?: string
  /** `service update` has --NAME-add and --NAME-rm instead, for the fields FIELDAdd and FIELDRemove. */
  edit?: { noun: string; key: string; how?: string; list?: FlagSyntax['list']; addField?: Field; addHelp?: string }
}

/** A service of a stack file, while one of its keys is converted. */
export type StackScope = Readonly<{
  /** The key of the service. */
  service: string
  /** The value of another of its keys. */
  valueOf(key: string): unknown
  /** The name of a top-level definition in the cluster. Rejects one that is missing, and returns undefined. */
  nameOf(kind: Definition, key: string): string | undefined
  volumeOf(key: string): Pick<MountInput, 'driverOptions' | 'labels'>
  /** It returns in a dry run. */
  reject(why: string): void
}>

/** `isDocker`: for the Docker API, which has only Docker's fields. Otherwise for `tapmesh service inspect`. */
export type View = Readonly<{ spec: ShownSpec; isDocker: boolean }>
export type DockerUpdate = Readonly<{ current: ShownSpec; submitted: ServiceInput }>

/** Only commands that read a stack file load these and build the schemas, which takes a sixth of a command's start. */
export type Shapes = typeof compose & Readonly<{ z: typeof z; ports: typeof ports }>

/** How a kind of value is written in each format. A missing conversion leaves the value as it is. */
export type Codec<T = unknown> = FlagSyntax & {
  /** Validates the Compose key and gives its normal form. Relative paths start at `directory`. */
  shape?: (yaml: Shapes, directory: string) => z.ZodType
  /** Also called if the key is absent. */
  fromStack?(normal: unknown, scope: StackScope): unknown
  fromDocker?(parent: Fields, name: string): unknown
  /** For a container, if its field has another form than that of a service. */
  fromContainer?(parent: Fields, name: string): unknown
  toDocker?(value: T | undefined, view: View): unknown
  /** The new value if a Docker client changed the option or has no field for it. */
  update?(submitted: T | undefined, stored: T | undefined, update: DockerUpdate): unknown
  /** The option counts as changed if one of these is. Default: its own field. */
  changesWith?: readonly Field[]
}

export const CONTAINER = 'TaskTemplate.ContainerSpec'

export class Option {
  readonly field: Field
  readonly codec: Codec
  readonly flags: Flag[] = []
  composeKey?: string
  dockerPath?: string
  inspectPath?: string
  configPath?: string
  hostConfig?: Readonly<{ name: string; convert(value: unknown): unknown }>
  readonly #verbs: Flag['only']

  /** @param verbs the commands that have its flags; default: all */
  constructor(field: Field, codec: Codec, verbs?: Flag['only']) {
    this.field = field
    this.codec = codec
    this.#verbs = verbs
  }

  flag(flags: string, help: string, more: Partial<Flag> = {}): this {
    const { list, parse } = this.codec
    this.flags.push({ flags, help, field: this.field, only: this.#verbs, list, parse, ...more })
    return this
  }

  /** Its key in a service of a stack file, such as "deploy.replicas". */
  compose(key: string): this {
    this.composeKey = key
    return this
  }

  /** Its path in Docker's ServiceSpec, which `tapmesh service inspect` also uses. */
  docker(path: string): this {
    this.dockerPath = path
    return this.inspect(path)
  }

  container(path: string): this {
    return this.docker(`${CONTAINER}.${path}`)
  }

  template(path: string): this {
    return this.docker(`TaskTemplate.${path}`)
  }

  /** Its path in `tapmesh service inspect`. Without a Docker path, it survives updates by Docker clients. */
  inspect(path: string): this {
    this.inspectPath = path
    return this
  }

  /** Its path in the Config of a container; by default, the same as in a ContainerSpec. */
  config(path = this.dockerPath!.slice(CONTAINER.length + 1)): this {
    this.configPath = path
    return this
  }

  /** Its name in the HostConfig of a container. */
  host<T>(name: string, convert = (value: T): unknown => value ?? null): this {
    this.hostConfig = { name, convert }
    return this
  }
}
