// docs/reference/settings.md, from the schema of the configuration file.
import { z } from 'zod'
import { ALIASES, type Setting, SETTINGS } from '../../src/daemon/common/config-schema.ts'
import { DEFAULT_CONFIG_PATH } from '../../src/daemon/common/config.ts'
import { code, codeBlock, page, table } from './markdown.ts'

/** tapmesh.yaml(5) has the same text. */
export const SETTINGS_TEXT = {
  intro: `The daemon reads ${code(DEFAULT_CONFIG_PATH)}, or the file given with \`tapmesh daemon --config\`. Every setting\n`
    + 'is optional. `underlay.address` is written as:',
  example: 'underlay:\n  address: 192.168.56.11',
  validation: 'The daemon rejects a file with unknown or invalid settings and lists them. An alias is a former name that still\n'
    + 'works; giving both names different values is an error.',
  reload: '`systemctl reload tapmesh`, or SIGHUP, applies '
    + `${SETTINGS.filter(({ reloads }) => reloads).map(({ name }) => code(name)).join(', ')}.\n`
    + 'All other settings need a restart, and a reload logs those that have changed. If the file is invalid,\n'
    + '`systemctl reload` fails and nothing changes; `tapmesh daemon --check` prints the errors.',
}

export function settingRow({ name, schema }: Setting): string[] {
  const json = z.toJSONSchema(schema, { unrepresentable: 'any' })
  const values = json.enum?.map(value => code(String(value))).join(', ')
    ?? (json.type === 'boolean' ? '`true`, `false`'
      : json.minimum === undefined ? 'string' : `${json.minimum} to ${json.maximum}`)
  const fallback = json.default === undefined ? 'none' : code(String(json.default))
  const alias = ALIASES[name] === undefined ? '' : ` Alias: ${code(ALIASES[name])}.`
  return [code(name), values, String(schema.meta()?.defaultText ?? fallback), `${schema.description}${alias}`]
}

export function settingsPage(): string {
  const { example, intro, reload, validation } = SETTINGS_TEXT
  const sections = Map.groupBy(SETTINGS, ({ name }) => name.split('.')[0])
  return page('Settings', 'src/daemon/common/config-schema.ts', [
    intro,
    codeBlock(example),
    validation,
    '## Reload',
    reload,
    ...[...sections].flatMap(([section, settings]) =>
      [`## ${section}`, table(['Setting', 'Values', 'Default', 'Description'], settings.map(settingRow))]),
  ])
}
