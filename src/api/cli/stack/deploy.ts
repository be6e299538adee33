// tapmesh stack deploy: creates what the files specify, or changes it where it exists.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { complain } from '../failure.ts'
import { REGISTRY_AUTH_HELP, shareRegistryAuth } from '../image/registry-auth.ts'
import { waitConverged } from '../service/wait.ts'
import { addExample, collect } from '../words.ts'
import { apply } from './apply.ts'
import { planStack } from './file/plan.ts'
import { readStack } from './file/read.ts'
import { prepare } from './prepare.ts'
import { checkStackName } from './text.ts'

type Options = {
  composeFile?: string[]
  detach?: boolean
  prune?: boolean
  quiet?: boolean
  withRegistryAuth?: boolean
}

export function define(command: Command): void {
  command
    .description('Make the services of stack files, with their networks, secrets and configs, or change what is '
      + 'there already.')
    .argument('<stack>', 'name of the stack')
    .option('-c, --compose-file <file>', 'stack file, "-" for the standard input; of several the later counts more', collect)
    .option('-d, --detach [yes]', 'do not wait until the services have converged (default: true)', isDetached)
    .option('--prune', 'remove services of the stack that the files do not name')
    .option('-q, --quiet', 'wait, but show no progress')
    .option('--with-registry-auth', REGISTRY_AUTH_HELP)
    .action(async (name: string, options: Options) => {
      const { composeFile = [], detach = true, prune = false, quiet, withRegistryAuth } = options
      checkStackName(name)
      if (composeFile.length === 0) throw new UsageError('name a stack file: --compose-file FILE')
      const read = readStack(composeFile, process.env)
      for (const line of read.warnings) complain(line)
      const plan = planStack(name, read)
      for (const line of plan.warnings) complain(line)
      if (quiet === true && detach) complain('ignored: --quiet: progress is shown only with --detach=false')
      const client = clientOf(command)
      const changes = await prepare(client, name, plan, prune)
      for (const line of changes.warnings) complain(line)
      if (withRegistryAuth === true) await shareRegistryAuth(client, plan.services.map(({ body }) => body.image))
      const deployed = await apply(client, changes)
      if (detach) return
      for (const { known, service } of deployed) await waitConverged(client, service, { quiet: quiet === true }, known)
    })
  addSocketOption(command)
  addExample(command, 'tapmesh stack deploy -c stack.yml shop',
    'tapmesh stack deploy -c stack.yml -c production.yml --prune --detach=false shop')
}

function isDetached(word: string): boolean {
  if (/^=?(?:true|t|yes|on|1)$/i.test(word)) return true
  if (/^=?(?:false|f|no|off|0)$/i.test(word)) return false
  throw new UsageError(`--detach "${word}" is not true or false`)
}
