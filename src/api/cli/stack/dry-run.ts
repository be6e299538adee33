// tapmesh stack deploy --dry-run: the checks of a deploy, continued after each refusal, and its steps. Nothing changes.
import { ConflictError } from '../../../base/errors.ts'
import { plural, printableLine } from '../../../base/text.ts'
import { mountWarnings } from '../../../cluster/services/spec/mount-warnings.ts'
import type { Client } from '../../client.ts'
import { print } from '../output.ts'
import { obsoleteOf } from './contents.ts'
import { attempt, inFileOrder, type Refuse } from './file/mistake.ts'
import { planStack } from './file/plan.ts'
import { readStack } from './file/read.ts'
import { type Changes, prepare } from './prepare.ts'

/** @throws ConflictError after the list, if anything would be refused */
export async function dryRun(client: Client, stack: string, paths: readonly string[], prune: boolean): Promise<void> {
  const refusals = new Set<string>()
  const refuse: Refuse = ({ message }) => message.split('\n').forEach(line => refusals.add(line))
  const warnings: string[] = []
  let steps: string[] = []
  try {
    const read = attempt(refuse, () => readStack(paths, process.env, refuse))
    if (read !== undefined) {
      const plan = planStack(stack, read, refuse)
      warnings.push(...read.warnings, ...plan.warnings,
        ...plan.ignored.flatMap(({ paths: keys, why }) => keys.map(key => `${read.locate(key)}: ignored: ${why}`)))
      const changes = await prepare(client, stack, plan, prune, refuse)
      warnings.push(...changes.warnings, ...serviceWarnings(changes))
      steps = stepsOf(changes)
    }
  } finally {
    // The problems of the file are useful even if the daemon cannot be asked.
    const lines = [...inFileOrder(refusals).map(line => `Refused: ${line}`),
      ...inFileOrder(warnings).map(line => `Warning: ${line}`), ...steps]
    if (lines.length > 0) print(lines.map(printableLine).join('\n'))
  }
  if (refusals.size > 0) throw new ConflictError(`stack "${stack}" would be refused: ${plural(refusals.size, 'problem')}`)
}

function serviceWarnings({ accepted, services }: Changes): string[] {
  const reported = new Map(accepted.map(({ service, warnings }) => [service, warnings]))
  return services.flatMap(({ body, place }) =>
    (reported.get(body.name) ?? mountWarnings(body.mounts)).map(line => `${place}: ${line}`))
}

/** In the order of apply.ts. */
function stepsOf({ accepted, before, contents, networks, policies, remove }: Changes): string[] {
  return [
    ...networks.map(({ body }) => `Would create network ${body.name}`),
    ...contents.filter(({ existing }) => existing === null)
      .map(({ body, planned }) => `Would create ${planned.kind} ${body.name}`),
    ...policies.write.map(({ action, body }) => `Would ${action} policy ${body.name}`),
    ...remove.map(name => `Would remove service ${name}`),
    ...accepted.map(({ isChanged, service }) => !before.has(service) ? `Would create service ${service}`
      : isChanged ? `Would update service ${service}`
      : `Would keep service ${service}${before.get(service)!.spec.image ? ', unless its image has a new digest' : ''}`),
    ...policies.remove.map(({ name }) => `Would remove policy ${name}`),
    ...contents.flatMap(version => obsoleteOf(version, [...before.values()])
      .map(({ name }) => `Would remove ${version.planned.kind} ${name}`)),
  ]
}
