// tapmesh stop: TERM, then KILL for what has not ended in time.
import type { Command } from 'commander'
import { GRACE_MS_MAX } from '../../limits.ts'
import { clientOf } from '../connect.ts'
import { actOnEach } from '../output.ts'
import { wholeNumber } from '../../values/words.ts'
import { addExample } from '../words.ts'
import { rethrowForService } from './service-hint.ts'

export function define(command: Command): void {
  command
    .description('Stop one or more running tasks with SIGTERM, followed by SIGKILL after the grace period.')
    .argument('<name...>', 'task names or IDs')
    .option('-t, --time <seconds>', "seconds to wait before SIGKILL (default: the task's grace period)",
      wholeNumber('--time', 0, GRACE_MS_MAX / 1000))
    .action((names: string[], { time }: { time?: number }) =>
      actOnEach(names, name => clientOf(command).stopTask(name, time === undefined ? undefined : time * 1000)
        .catch((error: unknown) => rethrowForService('stop', error))))
  addExample(command, 'tapmesh stop -t 3 web')
}
