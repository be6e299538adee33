// Templates of --format.
import { UsageError } from '../../../base/errors.ts'
import { Budget } from '../../../base/template/budget.ts'
import { parseTemplate } from '../../../base/template/parse.ts'
import { renderTemplate } from '../../../base/template/render.ts'
import { printableLine } from '../../../base/text.ts'
import { FUNCTIONS } from './functions.ts'

type Template = (data: unknown, functions?: typeof FUNCTIONS) => string

/** What a person types on a command line; longer ones would only be mistakes. */
export const TEMPLATE_LENGTH_MAX = 16_384
/** Here keys are what people chose: one that is not there is no mistake. */
const MAPS = ['labels', 'options', 'containers', 'services', 'counters', 'drops']

/** In the text between actions a shell leaves these as they are; Docker replaces them, too. */
const unescape = (text: string): string => text.replaceAll('\\t', '\t').replaceAll('\\n', '\n')

/** @throws UsageError when the template is not well formed; so does what is returned, when used */
export function compileTemplate(source: string): Template {
  const budget = new Budget()
  const parts = within(source, () => {
    if (source.length <= TEMPLATE_LENGTH_MAX) return parseTemplate(source, { unescape }, budget)
    throw new UsageError(`template is longer than ${TEMPLATE_LENGTH_MAX} characters`)
  })
  return (data, functions = FUNCTIONS) =>
    within(source, () => renderTemplate(parts, data, { functions, budget, maps: MAPS }))
}

function within<T>(source: string, act: () => T): T {
  try {
    return act()
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    throw new UsageError(printableLine(`--format "${source}": ${error.message}`), { format: source })
  }
}
