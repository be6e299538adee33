// Secrets and configs with the template driver "golang": each task gets its own rendering.
import { UsageError } from '../../base/errors.ts'
import type { Budget } from '../../base/template/budget.ts'
import { TemplateError } from '../../base/template/error.ts'
import { goText, type TemplateFunctions } from '../../base/template/functions.ts'
import { checkNames } from '../../base/template/names.ts'
import { type Part, parseTemplate } from '../../base/template/parse.ts'
import { renderTemplate } from '../../base/template/render.ts'
import { printableLine } from '../../base/text.ts'
import { SERVICE_FUNCTIONS, templateBudget, type TemplateContext } from '../services/spec/template-context.ts'
import { CONTENT_OCTETS_MAX, type ContentKind } from './limits.ts'
import { fileOf, type FilledFile } from './rows.ts'

const REASON_LENGTH_MAX = 400
/** Only their names matter to the check. */
const CONTENT_FUNCTIONS: TemplateFunctions = { env: goText, secret: goText, config: goText, ...SERVICE_FUNCTIONS }

type Content = Pick<FilledFile, 'content' | 'kind' | 'name'>

/** @throws UsageError that names the line */
export function checkContentTemplate(file: Content): void {
  const source = textOf(file)
  try {
    parsed(source, templateBudget())
  } catch (error) {
    throw explained(error, file, source, file.kind === 'config')
  }
}

/**
 * The files of a task, with their templates rendered.
 * @param files all that the task is given; its templates can read no others
 * @param env   with its placeholders filled in
 * @throws UsageError that names the secret or config and the line
 */
export function renderContents(files: readonly FilledFile[], env: readonly string[], context: TemplateContext,
): FilledFile[] {
  const budget = templateBudget()
  const values = new Map(env.map(entry => [entry.slice(0, entry.indexOf('=')), entry.slice(entry.indexOf('=') + 1)]))
  return files.map(file => {
    if (file.isTemplate !== true) return file
    const source = textOf(file)
    let canQuote = file.kind === 'config'
    const reader = (kind: ContentKind) => (word: unknown): string => {
      const name = goText(word)
      const { target } = fileOf(kind, { name })
      const found = files.find(one => one.kind === kind && one.target === target)
      if (found === undefined) {
        canQuote ||= source.includes(`"${name}"`)
        throw new UsageError(`${kind} target "${name}" not found; add it to the service with --${kind}-add`)
      }
      canQuote = false
      budget.spend(found.content.length)
      return textOf(found)
    }
    const variable = (name: unknown): string => {
      canQuote = false
      return values.get(goText(name)) ?? ''
    }
    const functions = { ...SERVICE_FUNCTIONS, env: variable, secret: reader('secret'), config: reader('config') }
    try {
      const content = Buffer.from(renderTemplate(parsed(source, budget), context, { functions, budget, maps: [] }))
      if (content.length <= CONTENT_OCTETS_MAX[file.kind]) return { ...file, content, isTemplate: false }
      throw new UsageError(`${file.kind} "${file.name}" is too large after its template is rendered: `
        + `${content.length} bytes (maximum ${CONTENT_OCTETS_MAX[file.kind]})`)
    } catch (error) {
      throw explained(error, file, source, canQuote)
    }
  })
}

function parsed(source: string, budget: Budget): readonly Part[] {
  const parts = parseTemplate(source, {}, budget)
  checkNames(parts, CONTENT_FUNCTIONS)
  return parts
}

function textOf({ content, kind, name }: Content): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(content)
  } catch {
    throw new UsageError(`${kind} "${name}" is not UTF-8 text, which templates require`, { name })
  }
}

/** @param canQuote false: the reason may quote a secret or another value, and errors reach logs and task lists */
function explained(error: unknown, { kind, name }: Content, source: string, canQuote: boolean): unknown {
  if (!(error instanceof TemplateError)) return error
  const line = source.slice(0, error.offset).split('\n').length
  const reason = canQuote ? printableLine(error.message).slice(0, REASON_LENGTH_MAX)
    : 'check its syntax, fields and functions (the reason is not shown, because it could reveal a secret)'
  return new UsageError(`${kind} "${name}": invalid template at line ${line}: ${reason}`, { name, line })
}
