// Records when the processes of tasks start and end, without asking a daemon: each holds a connection to this process.
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { ServiceCreate } from '../../src/api/client.ts'
import { type History, type Phase, type Run,
  violationsOf } from '../../src/cluster/services/simulation/guarantees-checker.test-kit.ts'

/** A node decides to start a task at most this long before the process connects, while its daemon runs. */
const START_DELAYS_MS = [0, 1000, 2000, 3000]
const REPLICAS = { web: 5, lock: 3, db: 3 }

export const SLOTS = Object.entries(REPLICAS)
  .flatMap(([name, count]) => Array.from({ length: count }, (_, n) => `${name}.${n + 1}`))
  .sort()

export class TaskRecorder {
  readonly runs: Run[] = []
  readonly #path: string
  readonly #live = new Map<Socket, Run>()
  readonly #server = createServer(socket => this.#follow(socket.unref())).unref()

  /** @param directory one that the lab's hosts share with this process */
  constructor(directory: string) {
    this.#path = join(directory, 'tasks.sock')
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(this.#path), 'listening')
  }

  /** `web` is replaced when its node is lost, `lock` is not, and `db` has a volume for each slot. */
  services(): ServiceCreate[] {
    const service = (name: keyof typeof REPLICAS, volume = ''): ServiceCreate => ({
      name,
      replicas: REPLICAS[name],
      restart: { delayMs: 100 },
      env: ['NODE={{.Node.Hostname}}', 'SLOT={{.Task.Slot}}'],
      command: [
        'sh',
        '-c',
        `exec python3 -S "$0" "$1" $NODE ${name}.$SLOT ${volume}`,
        join(import.meta.dirname, 'task.py'),
        this.#path,
      ],
    })
    return [
      service('web'),
      { ...service('lock'), onNodeLoss: 'wait' },
      { ...service('db', 'data-$SLOT'), mounts: [{ source: 'data-{{.Task.Slot}}', target: '/mnt' }] },
    ]
  }

  /** One entry for each process. */
  get liveSlots(): string[] {
    return [...this.#live.values()].map(({ slot }) => slot).sort()
  }

  /** Makes the tasks of a node exit with an error. */
  fail(node: string): void {
    for (const [socket, run] of this.#live) if (run.node === node) socket.write('x')
  }

  /** The moment of a node's decision is not visible from outside, so a start must be wrong for every possible one. */
  violations({ phases, restores }: Omit<History, 'runs'>): string[] {
    const [first, ...others] = START_DELAYS_MS.map(delayMs => {
      const runs = this.runs.map(run => ({ ...run, orderedMs: uptimeBefore(phases, run, delayMs) }))
      return violationsOf({ phases, restores, runs })
    })
    return first!.filter(violation => others.every(all => all.includes(violation)))
  }

  #follow(socket: Socket): void {
    createInterface(socket).on('error', () => {}).on('line', line => {
      const nowMs = performance.now()
      if (line === 'stopping') return void (this.#live.get(socket)!.givenUpMs = nowMs)
      const task = JSON.parse(line) as Pick<Run, 'newVolumes' | 'node' | 'slot'>
      const times = { orderedMs: nowMs, startMs: nowMs, endMs: Infinity, givenUpMs: Infinity }
      const run = { ...task, ...times, isExclusive: task.slot.startsWith('lock.') }
      this.runs.push(run)
      this.#live.set(socket, run)
    })
    const end = (): void => {
      const run = this.#live.get(socket)
      if (run !== undefined) run.endMs = performance.now()
      this.#live.delete(socket)
    }
    socket.on('end', end).on('error', end)
  }
}

/** The time after which the daemon of the task's node ran for `delayMs` before the task started. */
function uptimeBefore(phases: readonly Phase[], { node, startMs }: Run, delayMs: number): number {
  let [toMs, leftMs] = [startMs, delayMs]
  for (const { fromMs, up } of phases.filter(phase => phase.fromMs < startMs).toReversed()) {
    if (up.includes(node)) {
      if (toMs - fromMs > leftMs) return toMs - leftMs
      leftMs -= toMs - fromMs
    }
    toMs = fromMs
  }
  return toMs
}
