// The daemon of the systemd guest, called with curl: the CLI takes long to start on an emulated CPU.
import type { ServiceTaskView, TaskRun, TaskView } from '../../src/api/client.ts'
import { until } from '../harness/wait.ts'
import { type Guest, GUEST_DEADLINE_MS } from './guest.ts'

export const IMAGE = 'localhost/busybox:1'
export const NETWORK = 'net'
export const TASKS_UNIT = 'tapmesh-tasks.service'
export const TASKS_CGROUP = `/sys/fs/cgroup/tapmesh.slice/${TASKS_UNIT}`

export type TaskOptions = Partial<TaskRun>

export class SystemdNode {
  readonly #guest: Guest

  constructor(guest: Guest) {
    this.#guest = guest
  }

  async get<T>(path: string): Promise<T> {
    return JSON.parse(await this.#curl(path)) as T
  }

  async post<T>(path: string, body: object): Promise<T> {
    return JSON.parse(await this.#curl(path, '--json', JSON.stringify(body))) as T
  }

  /** Calls the Docker API. @param words options of curl */
  docker(path: string, ...words: string[]): Promise<string> {
    return this.#guest.out('curl', '-sS', '--fail-with-body', '--unix-socket', '/run/tapmesh/docker.sock', ...words,
      `http://localhost/${path}`)
  }

  /** Builds IMAGE from the guest's BusyBox. */
  async loadImage(): Promise<void> {
    const config = { architecture: 'amd64', os: 'linux', config: { StopSignal: 'SIGQUIT' } }
    const manifest = [{ Config: 'config.json', RepoTags: [IMAGE], Layers: ['layer.tar'] }]
    await this.#guest.sh(`cd "$(mktemp -d)"; mkdir -p root/bin; cp /bin/busybox root/bin
      for name in sh cat sleep; do ln -s busybox root/bin/$name; done; tar -C root -cf layer.tar .
      printf '${JSON.stringify({ ...config, rootfs: { type: 'layers', diff_ids: ['sha256:%s'] } })}' \\
        "$(sha256sum <layer.tar | cut -d' ' -f1)" >config.json
      echo '${JSON.stringify(manifest)}' >manifest.json
      tar -cf image.tar manifest.json config.json layer.tar; tapmesh image load -i image.tar`)
  }

  log(task: string): Promise<string> {
    return this.#curl(`tasks/${task}/logs`)
  }

  /** Runs a shell script to its end. */
  async run(script: string, options: TaskOptions = {}): Promise<TaskView & { output: string }> {
    const { id } = await this.start(script, options)
    await this.get(`tasks/${id}/wait`)
    return { ...await this.get<TaskView>(`tasks/${id}`), output: await this.log(id) }
  }

  /** Starts a task that runs `setUp` and then waits for signals. */
  async startServer(name: string, setUp: string, options: TaskOptions = {}): Promise<void> {
    await this.start(serverScript(setUp), { name, ...options })
    await this.untilReady(name)
  }

  async untilReady(task: string): Promise<void> {
    await until(`${task} is ready`, async () => await this.log(task) === 'ready', GUEST_DEADLINE_MS)
  }

  /** The tasks of a service, newest first, once that one is running. */
  untilRunning(service: string, count: number): Promise<ServiceTaskView[]> {
    return until(`${service} is running`, async () => {
      const tasks = await this.get<ServiceTaskView[]>(`services/${service}/tasks`)
      return tasks.length >= count && tasks[0]!.state === 'running' && tasks
    }, GUEST_DEADLINE_MS)
  }

  start(script: string, options: TaskOptions): Promise<TaskView> {
    return this.post('tasks', { command: ['sh', '-c', script], networks: [{ network: NETWORK }], ...options })
  }

  #curl(path: string, ...words: string[]): Promise<string> {
    return this.#guest.out('curl', '-sS', '--fail-with-body', '--unix-socket', '/run/tapmesh/tapmesh.sock', ...words,
      `http://localhost/v1/${path}`)
  }
}

/** Its child survives every stop signal that the tests use, so it has to be killed after the shell has exited. */
export function serverScript(setUp: string): string {
  return `trap '' INT QUIT TERM USR1; sleep 10000 & trap 'echo TERM; exit 1' TERM; ${setUp}; echo ready; wait`
}
