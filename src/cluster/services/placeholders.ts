// {{.Task.Slot}} and the like in the host name, environment and mounts of a service. They are checked when the service
// is written, and filled in when a task starts.
import { UsageError } from '../../base/errors.ts'
import { printableLine } from '../../base/text.ts'
import type { TaskTemplate } from './task-template.ts'

const PLACEHOLDERS = ['.Service.ID', '.Service.Name', '.Task.ID', '.Task.Name', '.Task.Slot', '.Node.ID',
  '.Node.Hostname']
const ANY_VALUES = Object.fromEntries(PLACEHOLDERS.map(name => [name, '']))

type TemplateValues = Readonly<Record<string, string>>

/** @throws UsageError for a placeholder that is not in `values` */
export function fillTemplate(text: string, values: TemplateValues): string {
  let filled = ''
  for (let at = 0; ;) {
    const open = text.indexOf('{{', at)
    const close = open < 0 ? -1 : text.indexOf('}}', open)
    if (close < 0) return filled + text.slice(at)
    const place = text.slice(open, close + 2)
    const name = place.slice(2, -2).trim()
    const isKnown = Object.hasOwn(values, name)
    // Braces that span lines are text, such as nested JSON.
    if (!isKnown && !name.includes('\n')) {
      throw new UsageError(`unknown placeholder ${printableLine(place)}; use one of ${
        Object.keys(values).map(known => `{{${known}}}`).join(', ')}`, { place })
    }
    filled += text.slice(at, open) + (isKnown ? values[name]! : place)
    at = close + 2
  }
}

type Templated = Pick<TaskTemplate, 'env' | 'hostname' | 'mounts'>

/**
 * The fields of a template that may have placeholders, filled in.
 * @param values by default empty ones, which only checks the template
 * @throws UsageError that names the setting with which no task could start
 */
export function fillPlaceholders({ env, hostname, mounts }: Templated, values: TemplateValues = ANY_VALUES): Templated {
  const fill = (setting: string, text: string): string => {
    try {
      return fillTemplate(text, values)
    } catch (error) {
      throw error instanceof UsageError ? new UsageError(`${setting}: ${error.message}`, error.facts) : error
    }
  }
  return {
    env: env.map(entry => fill(`environment variable ${entry.slice(0, entry.indexOf('='))}`, entry)),
    hostname: hostname && fill('hostname', hostname),
    mounts: mounts?.map(({ labels, source, target, ...mount }) => {
      const filled = (text: string): string => fill(`mount at ${target}`, text)
      return { ...mount, target: filled(target), source: source && filled(source),
        labels: labels && Object.fromEntries(Object.entries(labels).map(([key, value]) => [key, filled(value)])) }
    }),
  }
}
