// The fields, functions and limits of the Go templates of a service, as Swarm has them.
import { UsageError } from '../../../base/errors.ts'
import { Budget } from '../../../base/template/budget.ts'
import { GO_FUNCTIONS, goText, type TemplateFunctions } from '../../../base/template/functions.ts'

/** Of all placeholders of a task together, and of all its templated secrets and configs together. */
export const TEMPLATE_STEPS_MAX = 50_000
export const TEMPLATE_CHARACTERS_MAX = 16 << 20

export const templateBudget = (): Budget => new Budget(TEMPLATE_STEPS_MAX, TEMPLATE_CHARACTERS_MAX)

export type TemplateContext = Readonly<{
  Service: Readonly<{ ID: string; Name: string; Labels: Readonly<Record<string, string>> }>
  Node: Readonly<{ ID: string; Hostname: string; Platform: Readonly<{ Architecture: string; OS: string }> }>
  /** `Slot` is the node's ID for a global service. */
  Task: Readonly<{ ID: string; Name: string; Slot: string }>
}>

/** Represents the tasks of a service when its templates are checked. */
export function sampleContext(name: string, labels: Readonly<Record<string, string>>): TemplateContext {
  const id = 'x'.repeat(25)
  return {
    Service: { ID: id, Name: name, Labels: labels },
    Node: { ID: id, Hostname: 'x'.repeat(64), Platform: { Architecture: 'x86_64', OS: 'linux' } },
    Task: { ID: id, Name: `${name}.1.${id}`, Slot: '1' },
  }
}

export const SERVICE_FUNCTIONS: TemplateFunctions = {
  ...GO_FUNCTIONS,
  eq: (first, ...others) => others.some(other => isEqual(first, other)),
  ne: (a, b) => !isEqual(a, b),
  // Unlike the function of --format, Swarm's takes the separator first.
  join: (separator, ...values) => {
    const between = goText(separator)
    if (between.length * values.length > TEMPLATE_CHARACTERS_MAX) throw new RangeError()
    return values.map(goText).join(between)
  },
}

/** `eq .Task.Slot 1` would never be true. */
function isEqual(a: unknown, b: unknown): boolean {
  if (typeof a === typeof b) return a === b
  throw new UsageError(`incompatible types for comparison: ${typeof a} and ${typeof b}; quote a number to compare it `
    + 'with a string such as .Task.Slot')
}
