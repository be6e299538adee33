// Bundles import this in place of zod. It builds each schema when it is first used: a daemon declares over 4,000 of
// about 1 kB each, and an idle one needs a fraction of them. Until then a schema is a placeholder with the call that
// builds it. The placeholder then becomes a real schema in place, so references to it stay valid and cost nothing.
import * as zod from 'zod'

export * from 'zod'

type Call = (...args: unknown[]) => zod.ZodType

/** The methods that only derive another schema. Any other property builds the schema, so omitting one costs only memory. */
const DERIVING =
  `array catch default describe extend int length max meta min nonnegative nullable nullish omit optional or
  partial pick pipe positive prefault readonly refine regex strict superRefine transform`.split(/\s+/)

const DERIVING_METHODS: PropertyDescriptorMap = Object.fromEntries(DERIVING.map(name => {
  function value(this: Placeholder, ...args: unknown[]): unknown {
    const isQuery = name === 'meta' && args.length === 0
    return isQuery ? Placeholder.build(this).meta() : new Placeholder(name, this, args)
  }
  return [name, { value, configurable: true, writable: true }]
}))
/** For each prototype of zod, one that extends it and keeps deriving placeholders. */
const prototypes = new Map<object, object>()

class Placeholder {
  /** A function of zod, or the name of a method of `#parent`. */
  readonly #maker: Call | string
  #parent: Placeholder | null
  #args: unknown[] | null
  #built: zod.ZodType | null = null

  constructor(maker: Call | string, parent: Placeholder | null, args: unknown[]) {
    this.#maker = maker
    this.#parent = parent
    this.#args = args
  }

  static build(placeholder: Placeholder): zod.ZodType {
    if (placeholder.#built !== null) return placeholder.#built
    const maker = placeholder.#maker
    const parent = placeholder.#parent && Placeholder.build(placeholder.#parent)
    const args = placeholder.#args!
    placeholder.#built = typeof maker === 'string' ? derive(parent!, maker, args) : maker(...args)
    placeholder.#parent = placeholder.#args = null
    return placeholder.#built
  }

  /** Runs the constructor of its schema on the placeholder, as zod's clone() does on a new object. */
  static complete(placeholder: Placeholder): zod.ZodType {
    const built = Placeholder.build(placeholder)
    const { constr, def, parent } = built._zod
    const schema = Object.setPrototypeOf(placeholder, derivingPrototype(constr.prototype as object)) as zod.ZodType
    Reflect.apply(constr, schema, [def])
    if (parent !== undefined) schema._zod.parent = parent
    if (zod.globalRegistry.has(built)) zod.globalRegistry.add(schema, zod.globalRegistry.get(built) ?? {})
    return placeholder.#built = schema
  }
}

/** Calls zod's own method. Reading it stores a bound copy in the schema, which would hide the deriving one. */
function derive(schema: zod.ZodType, name: string, args: unknown[]): zod.ZodType {
  const method = Reflect.get(schema._zod.constr.prototype as object, name, schema) as Call
  Reflect.deleteProperty(schema, name)
  return method.apply(schema, args)
}

function derivingPrototype(original: object): object {
  if (!prototypes.has(original)) {
    const methods = Object.entries(DERIVING_METHODS).filter(([name]) => name in original)
    prototypes.set(original, Object.create(original, Object.fromEntries(methods)) as object)
  }
  return prototypes.get(original)!
}

Reflect.deleteProperty(Placeholder.prototype, 'constructor')
Object.defineProperties(Placeholder.prototype, DERIVING_METHODS)
Object.setPrototypeOf(
  Placeholder.prototype,
  new Proxy({}, { get: (_, key, receiver: Placeholder): unknown => Reflect.get(Placeholder.complete(receiver), key) }),
)

function deferred<Maker>(maker: Maker): Maker {
  return ((...args: unknown[]) => new Placeholder(maker as Call, null, args)) as Maker
}

export const array = deferred(zod.array)
export const boolean = deferred(zod.boolean)
export const discriminatedUnion = deferred(zod.discriminatedUnion)
export const int = deferred(zod.int)
export const literal = deferred(zod.literal)
export const looseObject = deferred(zod.looseObject)
export const number = deferred(zod.number)
export const object = deferred(zod.object)
export const record = deferred(zod.record)
export const strictObject = deferred(zod.strictObject)
export const string = deferred(zod.string)
export const union = deferred(zod.union)
const deferredEnum = deferred(zod.enum)
export { deferredEnum as enum }
