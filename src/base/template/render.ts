// Renders a parsed template: fields, functions, if, range and with of Go's text/template. A field that is not there is
// an error that names those that are, so that a mistyped one does not become an empty line.
import { UsageError } from '../errors.ts'
import type { Budget } from './budget.ts'
import { atAction } from './error.ts'
import { goText, isEmpty, NO_VALUE, type TemplateFunction, type TemplateFunctions } from './functions.ts'
import { checkFunction, Variables } from './names.ts'
import type { Call, Expression, Part, Pipeline } from './parse.ts'

const NAMES_SHOWN_MAX = 24

export type Rendering = Readonly<{
  functions: TemplateFunctions
  budget: Budget
  /** Fields, in lower case, that are maps in which a missing key is no error. */
  maps: readonly string[]
}>

type Scope = Rendering & Readonly<{ dot: unknown; root: unknown; variables: Variables }>

/** @throws TemplateError */
export function renderTemplate(parts: readonly Part[], data: unknown, rendering: Rendering): string {
  return atAction(0, () => render(parts, { ...rendering, dot: data, root: data, variables: new Variables(null) }))
}

function render(parts: readonly Part[], scope: Scope): string {
  return parts.map(part => {
    if (part.kind === 'text') return written(part.text, scope)
    return atAction(part.offset, () => part.kind === 'print' ? printed(part.pipeline, scope)
      : part.kind === 'range' ? repeated(part, scope) : chosen(part, scope))
  }).join('')
}

function written(text: string, { budget }: Scope): string {
  budget.step()
  budget.spend(text.length)
  return text
}

function printed(pipeline: Pipeline, scope: Scope): string {
  const value = evaluate(pipeline, scope)
  scope.variables.set(pipeline, [value])
  return pipeline.variables.length === 0 ? written(goText(value), scope) : ''
}

type Block = Exclude<Part, { kind: 'text' | 'print' }>

function chosen({ kind, pipeline, then, otherwise }: Block, scope: Scope): string {
  const value = evaluate(pipeline, scope)
  const inner = { ...scope, variables: new Variables(scope.variables) }
  inner.variables.set(pipeline, [value])
  if (isEmpty(value)) return render(otherwise, inner)
  return render(then, kind === 'with' ? { ...inner, dot: value } : inner)
}

function repeated({ pipeline, then, otherwise }: Block, scope: Scope): string {
  const value = evaluate(pipeline, scope)
  if (isEmpty(value)) return render(otherwise, { ...scope, variables: new Variables(scope.variables) })
  if (typeof value !== 'object') {
    throw new UsageError(`range can't iterate over ${goText(value)}`)
  }
  const members: [key: unknown, value: unknown][] = Array.isArray(value)
    ? [...value.entries()] : Object.entries(value!).sort(([a], [b]) => a < b ? -1 : 1)
  return members.map(([key, dot]) => {
    scope.budget.step()
    const variables = new Variables(scope.variables)
    variables.set(pipeline, pipeline.variables.length === 2 ? [key, dot] : [dot])
    return render(then, { ...scope, dot, variables })
  }).join('')
}

function evaluate({ calls }: Pipeline, scope: Scope): unknown {
  let value: unknown
  for (const [at, call] of calls.entries()) value = called(call, at === 0 ? [] : [value], scope)
  return value
}

/** @param last the value of the call before, if there is one: it is the last argument */
function called({ head, arguments: words }: Call, last: readonly unknown[], scope: Scope): unknown {
  const { budget, functions } = scope
  const name = head.kind === 'call' ? head.name : null
  const argumentsOf = (): unknown[] => {
    const values: unknown[] = []
    for (const word of [...words, ...last.map(value => ({ kind: 'piped', value }) as const)]) {
      const value = word.kind === 'piped' ? word.value : valueOf(word, scope)
      if (budget.isLimited) budget.spend(goText(value).length)
      values.push(value)
      if (name === (isEmpty(value) ? 'and' : 'or')) break
    }
    return values
  }
  budget.step()
  if (name !== null) {
    checkFunction(name, functions)
    return functions[name]!(...argumentsOf())
  }
  const value = valueOf(head, scope)
  if (typeof value === 'function') return (value as TemplateFunction)(...argumentsOf())
  if (words.length + last.length === 0) return value
  throw new UsageError(`${nameOf(head)} is not a function and takes no arguments`)
}

function valueOf(expression: Expression, scope: Scope): unknown {
  scope.budget.step()
  switch (expression.kind) {
    case 'value': return expression.value
    case 'call': return called({ head: expression, arguments: [] }, [], scope)
    case 'group': return walk(evaluate(expression.inner, scope), '(…)', expression.fields, scope)
    case 'chain': {
      const { from, fields } = expression
      return walk(from === '' ? scope.dot : from === '$' ? scope.root : scope.variables.get(from), from, fields, scope)
    }
  }
}

function walk(start: unknown, from: string, fields: readonly string[], { maps }: Scope): unknown {
  let value = start
  let isMap = false
  let way = from
  for (const field of fields) {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      const what = value === null ? 'empty' : Array.isArray(value) ? 'a list' : goText(value)
      throw new UsageError(`can't evaluate field ${field}: ${way === '' ? 'the value' : way} is ${what}`)
    }
    if (Object.hasOwn(value, field)) value = value[field as keyof typeof value]
    else if (isMap) value = NO_VALUE
    else throw unknownField(`${way}.${field}`, Object.keys(value))
    way = `${way}.${field}`
    isMap = maps.includes(field.toLowerCase())
  }
  return value
}

function unknownField(way: string, known: readonly string[]): UsageError {
  const shown = known.slice(0, NAMES_SHOWN_MAX).map(name => `.${name}`).join(', ')
  return new UsageError(`can't evaluate field ${way}; available fields: ${shown}`
    + (known.length > NAMES_SHOWN_MAX ? ', …' : ''))
}

function nameOf(expression: Expression): string {
  return expression.kind === 'chain'
    ? [expression.from, ...expression.fields].join('.') || '.' : 'this'
}
