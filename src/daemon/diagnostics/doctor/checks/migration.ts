// Migrations from Swarm that were interrupted, and migrated services that Swarm runs again.
import type { IncomingMessage } from 'node:http'
import { z } from 'zod'
import { ConflictError, messageOf } from '../../../../base/errors.ts'
import { parseJson } from '../../../../base/parse-json.ts'
import { listOrEmpty, readOrEmpty } from '../../../../base/read-file.ts'
import { readAtMost } from '../../../../base/read-stream.ts'
import { decodeJournal, JOURNAL_CONFIG, type StoredJournal } from '../../../../cluster/services/migration-journal.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER, type Problem } from '../check.ts'

const NAME = 'migration'
const LIST_BYTES_MAX = 64 << 20

const swarmServices = z.array(z.object({
  Spec: z.object({ Name: z.string() }),
  ServiceStatus: z.object({ RunningTasks: z.number() }).optional(),
}))

export const migration: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const { secrets, services, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    if (!secrets.list('config').some(({ name }) => name === JOURNAL_CONFIG)) return []
    if (!state.link.managers().some(({ id }) => id === state.link!.nodeId)) {
      return { notTested: 'only a manager can read the journal of the migration' }
    }
    const journal = decodeJournal((await secrets.config(JOURNAL_CONFIG)).data)
    const own = services.list().map(({ name }) => name)
    const running = hasEngine() ? await runningInSwarm(journal.socket, signal).catch(messageOf) : []
    const problems = migrationProblems(journal, own, typeof running === 'string' ? [] : running)
    return typeof running === 'string' && problems.length === 0 ? { notTested: `cannot ask Swarm: ${running}` }
      : findingsOf(NAME, parts, problems)
  },
}

/** @param own the services of tapmesh @param running the services of Swarm that have a running task */
export function migrationProblems({ paused, services }: StoredJournal, own: readonly string[],
  running: readonly string[]): Problem[] {
  const inPhase = (...phases: string[]): string[] =>
    Object.keys(services).filter(name => phases.includes(services[name]!.record.phase)).sort()
  const [moving, returning] = [inPhase('stopped', 'starting'), inPhase('returning', 'restoring')]
  const twice = inPhase('starting', 'moved', 'returning').filter(name => own.includes(name) && running.includes(name))
  return [
    ...twice.map(name => ({
      text: `service ${name} was migrated to tapmesh and runs in Swarm again, so two copies of its data diverge`,
      mend: `docker service rm ${name}   # keeps it in tapmesh; then stop whatever deploys to Swarm\n`
        + `to keep it in Swarm instead: tapmesh migrate --rollback ${name}`,
    })),
    ...moving.length === 0 ? [] : [{
      text: `the migration of ${moving.join(', ')} has not finished, so they may be down in both systems`,
      mend: `tapmesh migrate ${moving.join(' ')}   # unless it is still running; --rollback returns them to Swarm`,
    }],
    ...returning.length === 0 ? [] : [{
      text: `the rollback of ${returning.join(', ')} has not finished, so they may be down in both systems`
        + (paused.length === 0 ? '' : ', and nodes of the Swarm may be paused'),
      mend: `tapmesh migrate --rollback ${
        returning.join(' ')
      }   # unless it is still running; activate no node before that`,
    }],
  ]
}

/** A connection to its socket would make systemd start an engine that was stopped. */
function hasEngine(): boolean {
  return listOrEmpty('/proc').some(pid => /^\d+$/.test(pid) && readOrEmpty(`/proc/${pid}/comm`) === 'dockerd\n')
}

async function runningInSwarm(socketPath: string, signal: AbortSignal): Promise<string[]> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    process.getBuiltinModule('node:http').get({ socketPath, path: '/services?status=true', agent: false, signal },
      resolve).on('error', reject)
  })
  const body = await readAtMost(response, LIST_BYTES_MAX, () => new ConflictError('its list of services is too long'))
  const services = parseJson(body.toString(), swarmServices)
  if (services === null) throw new ConflictError('the Docker engine of this node is not a Swarm manager')
  return services.filter(({ ServiceStatus }) => (ServiceStatus?.RunningTasks ?? 0) > 0).map(({ Spec }) => Spec.Name)
}
