// docs/reference/options.md, from the table of task options.
import type { Flag } from '../../src/api/options/option.ts'
import { OPTIONS } from '../../src/api/options/table.ts'
import { code, page, table } from './markdown.ts'

export function optionsPage(): string {
  const rows = [...Map.groupBy(OPTIONS, ({ field }) => field)].map(([field, entries]) => {
    const flags = entries.flatMap(entry => entry.flags)
    const cell = (texts: (string | undefined)[]) => [...new Set(texts.flatMap(text => text ?? []))].map(code).join(', ')
    const ofEach = (key: 'composeKey' | 'dockerPath') => cell(entries.map(entry => entry[key]))
    const forUpdate = flags.filter(({ only }) => only?.includes('update') !== false)
    const forNew = flags.filter(({ only }) => only?.join() !== 'update')
    return [code(field), cell(forNew.map(nameOf)), cell(forUpdate.flatMap(updateNames)), ofEach('composeKey'),
      ofEach('dockerPath').replace(/TaskTemplate\.(?=ContainerSpec)/, '')]
  })
  return page('Options of tasks and services', 'src/api/options/table.ts', [
    'Each row names one option in the [API](api.md), on the [command line](cli.md), in a service of a\n'
    + '[stack file](stack-files.md), and in the `ServiceSpec` of the [Docker API](docker-api.md). `ContainerSpec` is in\n'
    + '`TaskTemplate`. An update by a Docker client keeps the options that have no Docker field. Stack files and Docker\n'
    + 'clients specify `dockerApi` as the label `tapmesh.docker-api`, `onNodeLoss` as `tapmesh.on-node-loss`,\n'
    + '`nearest` as `tapmesh.lb-nearest`, and `permittedAddresses` as `tapmesh.permitted-addresses`.',
    table(['Option', '`run` or `service create`', '`service update`', 'Compose key', 'Docker field'], rows),
  ])
}

const nameOf = ({ flags }: Flag): string => /--[\w-]+/.exec(flags)![0]
const updateNames = (flag: Flag): string[] => flag.edit ? [`${nameOf(flag)}-add`, `${nameOf(flag)}-rm`] : [nameOf(flag)]
