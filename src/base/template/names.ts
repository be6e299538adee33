// The variables and functions that a template refers to.
import { UsageError } from '../errors.ts'
import { atAction } from './error.ts'
import type { TemplateFunctions } from './functions.ts'
import type { Part, Pipeline } from './parse.ts'

/** The variables of one block. */
export class Variables {
  readonly #outer: Variables | null
  readonly #values = new Map<string, unknown>()

  constructor(outer: Variables | null) {
    this.#outer = outer
  }

  get(name: string): unknown {
    return this.#holderOf(name).get(name)
  }

  /** Declares or assigns the variables of a pipeline. */
  set({ isAssignment, variables }: Pipeline, values: readonly unknown[]): void {
    for (const [n, name] of variables.entries()) (isAssignment ? this.#holderOf(name) : this.#values).set(name, values[n])
  }

  #holderOf(name: string): Map<string, unknown> {
    if (this.#values.has(name)) return this.#values
    if (this.#outer === null) throw new UsageError(`undefined variable "${name}"`)
    return this.#outer.#holderOf(name)
  }
}

export function checkFunction(name: string, functions: TemplateFunctions): void {
  if (Object.hasOwn(functions, name)) return
  throw new UsageError(`function "${name}" not defined; available functions: ${Object.keys(functions).join(', ')}`)
}

/** As Go's parser does, finds undefined names also in branches that are not taken. @throws TemplateError */
export function checkNames(parts: readonly Part[], functions: TemplateFunctions, variables = new Variables(null)): void {
  for (const part of parts) {
    if (part.kind === 'text') continue
    const inner = part.kind === 'print' ? variables : new Variables(variables)
    atAction(part.offset, () => checkPipeline(part.pipeline, functions, inner))
    if (part.kind === 'print') continue
    for (const branch of [part.then, part.otherwise]) checkNames(branch, functions, new Variables(inner))
  }
}

function checkPipeline(pipeline: Pipeline, functions: TemplateFunctions, variables: Variables): void {
  for (const word of pipeline.calls.flatMap(call => [call.head, ...call.arguments])) {
    if (word.kind === 'call') checkFunction(word.name, functions)
    else if (word.kind === 'group') checkPipeline(word.inner, functions, variables)
    else if (word.kind === 'chain' && word.from.length > 1) variables.get(word.from)
  }
  variables.set(pipeline, [])
}
