// Tasks whose access to the Docker API is not what they need, or more than they were granted.
import { fullAccessWarnings, writeAdvice } from '../../../runtime/tasks/docker-socket.ts'
import { hasEnded } from '../../../store/task-phase.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'

const NAME = 'docker-socket'
/** How long a refusal is reported. */
const REFUSAL_REPORT_MS = 3_600_000

export const dockerSocket: Check = {
  ...described(NAME),
  run: async parts => {
    const { clock, config, state } = parts
    const problems = state.tasks.list().flatMap((task): Problem[] => {
      const refusal = state.refusedWrites.get(task.id)
      const isRecent = refusal !== undefined && clock.nowMs() - refusal.atMs < REFUSAL_REPORT_MS
      return [
        ...isRecent
          ? [{ text: `task ${task.name} was refused ${refusal.request}, because its Docker socket is read-only`,
            mend: `if the task may have root access to the cluster, ${writeAdvice(task)}` }] : [],
        ...hasEnded(task) ? [] : fullAccessWarnings(config, task)
          .map(({ advice, problem }) => ({ text: `task ${task.name}: ${problem}`, mend: advice })),
      ]
    })
    return findingsOf(NAME, parts, problems)
  },
}
