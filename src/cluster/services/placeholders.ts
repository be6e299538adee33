// {{.Task.Slot}} and the like in the host name, environment and mounts of a service. They are checked when the service
// is written, and filled in when a task starts.
import { UsageError } from '../../base/errors.ts'
import { printableLine } from '../../base/text.ts'
import type { TaskMount } from './mounts.ts'

const PLACEHOLDERS = ['.Service.ID', '.Service.Name', '.Task.ID', '.Task.Name', '.Task.Slot', '.Node.ID',
  '.Node.Hostname']
const ANY_VALUES = Object.fromEntries(PLACEHOLDERS.map(name => [name, '']))

export type TemplateValues = Readonly<Record<string, string>>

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

type Templated = Readonly<{
  task: Readonly<{ env: readonly string[]; hostname: string | null }>
  mounts?: readonly TaskMount[] | undefined
}>

/** @throws UsageError that names the setting with which no task could start */
export function checkPlaceholders({ mounts = [], task: { env, hostname } }: Templated): void {
  const check = (setting: string, text: string): void => {
    try {
      fillTemplate(text, ANY_VALUES)
    } catch (error) {
      throw error instanceof UsageError ? new UsageError(`${setting}: ${error.message}`, error.facts) : error
    }
  }
  for (const entry of env) check(`environment variable ${entry.slice(0, entry.indexOf('='))}`, entry)
  check('hostname', hostname ?? '')
  for (const { labels = {}, source = '', target } of mounts) {
    for (const text of [source, target, ...Object.values(labels)]) check(`mount at ${target}`, text)
  }
}
