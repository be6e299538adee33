// tapmesh migrate: moves the services of a Docker Swarm to tapmesh on the same hosts, or back.
import { resolve } from 'node:path'
import { type Command, Option } from 'commander'
import { confirm } from '../confirm.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { addExample, collect } from '../words.ts'
import { ENGINE_SOCKET_PATH, makeEngine } from './engine.ts'

/** As the default monitor period of an update. */
const LASTING_MS = 5000

type Flag = 'discardAnonymousVolumes' | 'dryRun' | 'force' | 'ignoreFirewall' | 'rollback'
type Options = Partial<Record<Flag, boolean>> & { copyVolume?: string[]; dockerSocket?: string }

export function define(command: Command): void {
  command
    .description('Move the services of a Docker Swarm to tapmesh on the same hosts, with their node labels, networks, '
      + 'configs, secrets, images and volumes. Run it on a manager of both. It prints a plan and asks for confirmation; '
      + 'until then, it only runs a short job on each node to inspect it. Services that share a stack, network or volume '
      + 'move together, and are down while their volumes are copied. Swarm keeps them, stopped. After an interruption, '
      + 'run the command again.')
    .argument('[name...]', 'Swarm stacks or services (default: all)')
    .option('--dry-run', 'only print the plan; exit with 1 if it has problems')
    .option('-f, --force', 'do not prompt for confirmation')
    .option('--rollback', 'return the services to Swarm, with their volumes as they were before the migration')
    .addOption(
      new Option('--ignore-firewall', "continue although a node's firewall would block published ports or egress")
        .conflicts('rollback'),
    )
    .addOption(
      new Option('--discard-anonymous-volumes',
        'move services with anonymous volumes, which Swarm deletes when they stop')
        .conflicts('rollback'),
    )
    .addOption(
      new Option('--copy-volume <name>',
        'also copy a volume that no moving service mounts; "*" matches any text (repeatable)')
        .argParser(collect).conflicts('rollback'),
    )
    .option('--docker-socket <path>', `socket of the Docker engine on every node (default: ${ENGINE_SOCKET_PATH})`)
    .action(async (names: string[], options: Options) => {
      const { dryRun = false, force = false, ignoreFirewall = false, rollback = false } = options
      const [{ makeNodes }, { runMigration }] = await Promise.all([import('./jobs.ts'), import('./run.ts')])
      const client = clientOf(command)
      const socketPath = resolve(options.dockerSocket ?? ENGINE_SOCKET_PATH)
      let advice = 'no service was stopped'
      for (const signal of ['SIGINT', 'SIGTERM'] as const) {
        process.once(signal, () => {
          complain(`interrupted; ${advice}`)
          process.kill(process.pid, signal)
        })
      }
      await runMigration(
        { client, engine: makeEngine(socketPath), nodes: makeNodes(client, socketPath, print), report: print,
          lastingMs: LASTING_MS },
        { names, dryRun, ignoreFirewall, rollback, discardAnonymousVolumes: options.discardAnonymousVolumes ?? false,
          copyVolumes: options.copyVolume ?? [], onAdvice: text => (advice = text),
          confirm: async question => void (force || await confirm(question, 'changed')) },
      )
    })
  addExample(command, 'tapmesh migrate --dry-run', 'tapmesh migrate shop', 'tapmesh migrate --rollback shop')
}
