// tapmesh daemon: the one command that does not speak to a daemon but is one.
import { type Command, Option } from 'commander'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { resolveOwnModulesAtOnce } from './own-modules.ts'

type Options = Readonly<{ check?: true; config?: string; exportState?: true; resetHost?: true; stopTasks?: string }>

export function define(command: Command): void {
  command
    .description('Run the daemon in the foreground until SIGTERM. SIGUSR2 stops it for a restart: a standby process '
      + 'keeps forwarding. SIGHUP reloads log.level, egress.mtu, tasks, images and metrics from the configuration '
      + 'file, and logs which other changes require a restart.')
    .option('--config <file>', 'YAML configuration file (default: /etc/tapmesh/tapmesh.yaml)')
    .addOption(new Option('--check', 'validate the configuration file, and exit; it does not check that the addresses '
      + 'and directories exist').conflicts(['exportState', 'resetHost', 'stopTasks']))
    .option('--export-state', 'convert the state of a stopped daemon for an older release, and exit')
    .addOption(new Option('--reset-host', 'remove the devices, rules and tables of a stopped daemon, restore the '
      + 'sysctls that it changed, and exit; tasks lose their egress until the next start').conflicts('exportState'))
    .addOption(new Option('--stop-tasks <directory>', 'stop the tasks recorded in this directory, and exit; used by '
      + 'tapmesh-tasks.service').conflicts(['config', 'exportState', 'resetHost']))
    .action(async ({ check, config, exportState, resetHost, stopTasks }: Options) => {
      if (check) return print((await import('../../server/serve.ts')).checkConfig(config))
      if (stopTasks !== undefined) return (await import('../../server/stop-tasks.ts')).stopTasks(stopTasks)
      if (exportState) return (await import('../../server/serve.ts')).exportState(config)
      if (resetHost) {
        await (await import('../../server/serve.ts')).resetHost(config)
        return print("Removed tapmesh's devices, rules and tables, and restored the host's settings.")
      }
      resolveOwnModulesAtOnce()
      const forwarding = await (await import('../../server/resume.ts')).resumeForwarding(config)
      try {
        // Who started us may have to wait for the rest to be loaded, and hears of it first.
        const { ServiceLife } = await import('../../server/service-life.ts')
        const life = new ServiceLife()
        life.starting()
        const { serve, startWith } = await import('../../server/serve.ts')
        await serve(config, startWith(forwarding), undefined, life)
      } finally {
        await forwarding.stop()
      }
    })
  addExample(command, 'tapmesh daemon --config /etc/tapmesh/tapmesh.yaml', 'tapmesh daemon --check')
}
