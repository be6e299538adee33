// Go templates, such as {{.Task.Slot}}, in the host name, environment and mounts of a service. They are checked when
// the service is written, and filled in when a task starts.
import { UsageError } from '../../../base/errors.ts'
import { checkNames } from '../../../base/template/names.ts'
import { parseTemplate } from '../../../base/template/parse.ts'
import { renderTemplate } from '../../../base/template/render.ts'
import { printableLine } from '../../../base/text.ts'
import { present } from '../../../base/present.ts'
import type { TaskTemplate } from './task-template.ts'
import { SERVICE_FUNCTIONS, templateBudget, type TemplateContext } from './template-context.ts'

/** All that nodes without the capability "templates" can fill in. */
const BASIC = ['.Service.ID', '.Service.Name', '.Task.ID', '.Task.Name', '.Task.Slot', '.Node.ID', '.Node.Hostname']

type Templated = Pick<TaskTemplate, 'env' | 'hostname' | 'mounts'>

/** The fields of a template that may have placeholders, filled in. @throws UsageError that names the setting */
export function fillPlaceholders(task: Templated, context: TemplateContext): Templated {
  return fillAll(task, context).filled
}

/** @returns whether older nodes can fill them in too @throws UsageError that names the setting */
export function checkPlaceholders(task: Templated, context: TemplateContext): boolean {
  return fillAll(task, context).isBasic
}

function fillAll({ env, hostname, mounts }: Templated, context: TemplateContext,
): Readonly<{ filled: Templated; isBasic: boolean }> {
  const budget = templateBudget()
  let isBasic = true
  const isText = (inner: string): boolean => {
    const name = inner.trim()
    // Braces that span lines are text, such as nested JSON.
    if (name.includes('\n')) return true
    isBasic &&= BASIC.includes(name)
    return false
  }
  const fill = (setting: string, text: string): string => {
    if (!text.includes('{{')) return text
    try {
      const parts = parseTemplate(text, { isText }, budget)
      checkNames(parts, SERVICE_FUNCTIONS)
      const result = renderTemplate(parts, context, { functions: SERVICE_FUNCTIONS, budget, maps: [] })
      if (result.includes('\0')) throw new UsageError('NUL is not allowed')
      return result
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      throw new UsageError(printableLine(`${setting}: invalid template: ${error.message}`))
    }
  }
  const filled = {
    env: env.map(entry => fill(`environment variable ${entry.slice(0, entry.indexOf('='))}`, entry)),
    hostname: hostname && (fill('hostname', hostname) || undefined),
    mounts: mounts?.map(({ labels, source, target, ...mount }) => {
      const one = (text: string): string => fill(`mount at ${target}`, text)
      const each = <T extends object>(all: T | undefined): T | undefined =>
        all && Object.fromEntries(Object.entries(present(all)).map(([key, value]) => [key, one(value as string)])) as T
      return { ...mount, target: one(target), source: source && one(source), labels: each(labels),
        driverOptions: each(mount.driverOptions) }
    }),
  }
  return { filled, isBasic }
}
