// Variable substitution in stack files: ${NAME}, ${NAME:-else}, ${NAME:?why}, and $$ for a dollar sign.
import { UsageError } from '../../../../base/errors.ts'
import { variableOf, type Variables } from '../../../values/env-file.ts'

const NAME = /^[a-zA-Z_]\w*/
/** With a leading ":", an empty variable counts as unset. */
const RULE = /^(:?)([-?+])/
export const VARIABLE_DEPTH_MAX = 32
export const FILLED_LENGTH_MAX = 4 << 20

type Scope = Readonly<{ variables: Variables; warn: (message: string) => void; depth: number }>

/**
 * Substitutes the variables in `text`. An unset one is empty, as in Docker.
 * @throws UsageError without file and line. It does not quote the text, which may be a password.
 */
export function interpolate(text: string, variables: Variables, warn: (message: string) => void): string {
  return expand(text, { variables, warn, depth: 0 }, false)
}

/** @param isDefault Docker keeps a default as written, such as a bcrypt hash. Only ${…} is replaced in it here. */
function expand(text: string, scope: Scope, isDefault: boolean): string {
  if (scope.depth > VARIABLE_DEPTH_MAX) {
    throw new UsageError(`variables are nested more than ${VARIABLE_DEPTH_MAX} levels deep`)
  }
  let result = ''
  for (let at = 0; at < text.length;) {
    const dollar = text.indexOf('$', at)
    if (dollar < 0) return result + text.slice(at)
    result += text.slice(at, dollar)
    if (text[dollar + 1] === '$') {
      result += isDefault ? '$$' : '$'
      at = dollar + 2
      continue
    }
    const isBraced = text[dollar + 1] === '{'
    const begin = dollar + (isBraced ? 2 : 1)
    const name = NAME.exec(text.slice(begin))?.[0]
    if (isDefault && !isBraced) {
      if (name !== undefined && variableOf(scope.variables, name) !== undefined) {
        scope.warn(`$${name} in a default value is not interpolated; use \${${name}} for the variable`)
      }
      result += '$'
      at = begin
      continue
    }
    const end = isBraced ? closingBrace(text, begin) : begin + (name?.length ?? 0)
    if (name === undefined || end < 0) {
      throw new UsageError('invalid interpolation format: "$" does not start a variable; use $$ for a literal "$"')
    }
    result += valueOf(name, isBraced ? text.slice(begin + name.length, end) : '', scope)
    if (result.length > FILLED_LENGTH_MAX) {
      throw new UsageError(`the value exceeds ${FILLED_LENGTH_MAX >> 20} MiB after interpolation`)
    }
    at = isBraced ? end + 1 : end
  }
  return result
}

/** @param rule what follows the name: ":-else" and the like, perhaps with variables of its own */
function valueOf(name: string, rule: string, scope: Scope): string {
  const value = variableOf(scope.variables, name)
  if (rule === '') {
    if (value === undefined) scope.warn(`the variable ${name} is not set; defaulting to a blank string`)
    return value ?? ''
  }
  const [marks = '', colon, kind] = RULE.exec(rule) ?? []
  if (marks === '') {
    throw new UsageError(`invalid interpolation format "\${${name}${rule[0]}…"; `
      + `use \${${name}}, \${${name}:-DEFAULT} or \${${name}:?ERROR}`)
  }
  const isSet = value !== undefined && (colon === '' || value !== '')
  const rest = (): string => expand(rule.slice(marks.length), { ...scope, depth: scope.depth + 1 }, kind !== '+')
  if (kind === '+') return isSet ? rest() : ''
  if (isSet) return value
  if (kind === '-') return rest()
  const why = rest()
  throw new UsageError(`required variable ${name} is missing a value${why === '' ? '' : `: ${why}`}; `
    + 'set it in the environment')
}

/** Variables can be nested. */
function closingBrace(text: string, from: number): number {
  let depth = 1
  for (let at = from; at < text.length; at += 1) {
    if (text[at] === '{' && text[at - 1] === '$') depth += 1
    else if (text[at] === '}') depth -= 1
    if (depth === 0) return at
  }
  return -1
}
