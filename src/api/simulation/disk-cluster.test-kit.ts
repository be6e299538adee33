// A StateCluster whose disks also hang, fail and recover, and what a user may expect meanwhile. Its further steps:
//   !break-disk KIND      one of DISK_FAULTS; it lasts until `!repair-disk`, `!settle`, or the end of the daemon
//   !crash-task SERVICE   a task of that service exits on this host
//   !expect-service       the nodes whose disks work run all that they can, and report the others truthfully
import { type FakeProcess, processes, startListeners } from '../../daemon/fake-kernel/processes.test-kit.ts'
import type { ServiceView } from '../client.ts'
import { volumesOf } from './application.test-kit.ts'
import { OBJECTS } from './clients.test-kit.ts'
import type { Outcome } from './cluster.test-kit.ts'
import { breakDisk, DISK_FAULTS, hasBrokenDisk, repairDisk } from './disk.test-kit.ts'
import type { Checker, Kind } from './history.test-kit.ts'
import type { Host } from './host.test-kit.ts'
import { StateChecker } from './state-checker.test-kit.ts'
import { StateCluster } from './state-cluster.test-kit.ts'

/** For the limit of a disk, the takeover, and a rolling update. */
const TAKEOVER_MS = 90_000
const ENDS_FAULT = ['!kill', '!power-off']

/** The tasks of a host that have a process. An update sets the container label `version`. */
async function tasksOn(host: Host, service: string): Promise<{ version?: string; process: FakeProcess }[]> {
  return (await host.client.tasks()).flatMap(({ labels, name, pid }) => {
    const process = processes.get(pid ?? 0)
    return process !== undefined && name.startsWith(`${service}.`) ? [{ version: labels['version'], process }] : []
  })
}

export class DiskCluster extends StateCluster {
  /** Those whose disks have been broken since the cluster last settled. */
  readonly affected = new Set<Host>()

  override async take(line: string): Promise<Outcome | null> {
    const { host, words } = this.parse(line)
    const [action, argument = ''] = words
    if (action === '!break-disk') {
      breakDisk(host, DISK_FAULTS.find(kind => kind === argument)!)
      this.affected.add(host)
    } else if (action === '!repair-disk') {
      repairDisk(host)
    } else if (action === '!crash-task') {
      const [task] = await tasksOn(host, argument)
      if (task === undefined) return null
      task.process.exit(1)
    } else if (action !== '!expect-service') {
      const outcome = super.take(line)
      // By now the contents of the files are fixed.
      if (ENDS_FAULT.includes(action!)) repairDisk(host)
      return outcome
    }
    return { host, words, code: 0, output: '', before: this.view }
  }

  override async settle(): Promise<void> {
    this.hosts.forEach(repairDisk)
    await super.settle()
    this.affected.clear()
  }

  override close(): Promise<void> {
    this.hosts.forEach(repairDisk)
    return super.close()
  }
}

class DiskChecker implements Checker {
  readonly #cluster: DiskCluster
  readonly #violations: string[] = []
  readonly #onStart = (task: FakeProcess): void => {
    for (const volume of task.directory === undefined ? [] : volumesOf(task)) {
      const writers = this.#cluster.hosts.flatMap(host => host.processes).filter(one => volumesOf(one).includes(volume))
      if (writers.length > 1) this.#violations.push(`two writers: ${writers.length} processes have a volume ${volume}`)
    }
  }

  constructor(cluster: DiskCluster) {
    this.#cluster = cluster
    startListeners.add(this.#onStart)
  }

  close(): void {
    startListeners.delete(this.#onStart)
  }

  async check({ words: [action] }: Outcome): Promise<string[]> {
    const cluster = this.#cluster
    const observer = cluster.members.find(host => host.isUp && !cluster.affected.has(host))
    if (observer === undefined) return this.#violations.splice(0)
    for (const { name, status } of await observer.client.nodes()) {
      const isSound = cluster.hostNamed(name).isUp && !cluster.affected.has(cluster.hostNamed(name))
      if (isSound && status === 'Down' && action === '!wait') this.#violations.push(`expelled: ${name} is down`)
    }
    if (action === '!expect-service' || action === '!settle') {
      let shortfalls: string[] = []
      await cluster.eventually(async () => (shortfalls = await this.#shortfalls(observer)).length === 0, TAKEOVER_MS)
      this.#violations.push(...shortfalls, ...await this.#checkDoctor(observer))
    }
    return this.#violations.splice(0)
  }

  async #shortfalls(observer: Host): Promise<string[]> {
    const services = (await observer.client.services()).filter(({ name }) => !OBJECTS.includes(name))
    return (await Promise.all(services.map(service => this.#shortfall(observer, service)))).flat()
  }

  /** A service with a volume waits for its node, and StateChecker requires that its task keeps running there. */
  async #shortfall(observer: Host, { name, running, spec, update, wanted }: ServiceView): Promise<string[]> {
    const { members } = this.#cluster
    if ((spec.mounts ?? []).length > 0 && members.some(hasBrokenDisk)) return []
    const tasks = (await Promise.all(members.filter(({ isUp }) => isUp).map(host => tasksOn(host, name)))).flat()
    const count = tasks.filter(({ version }) => version === spec.task.containerLabels?.['version']).length
    // A node whose disk hangs may be unable to stop a task that was replaced.
    const isMet = members.some(hasBrokenDisk) ? count >= wanted : count === wanted && tasks.length === wanted
    if (!isMet || running !== wanted) {
      const { stdout } = await observer.tapmesh(['service', 'ps', '--no-trunc', name])
      return [`not served: ${name} shows ${running}/${wanted}, and has ${count} current processes of ${tasks.length}; `
        + `its update is ${update?.state} ${update?.message}\n${stdout}`]
    }
    return update?.state === 'updating' ? [`not served: the update of ${name} does not end`] : []
  }

  async #checkDoctor(observer: Host): Promise<string[]> {
    if (!this.#cluster.members.some(hasBrokenDisk)) return []
    const down = (await observer.client.nodes()).filter(({ status }) => status === 'Down').map(({ name }) => name)
    const violations: string[] = []
    for (const host of [observer, ...down.map(name => this.#cluster.hostNamed(name))]) {
      const findings = (await host.client.doctor()).checks.flatMap(check => check.findings)
      for (const { check, mend, text } of findings) {
        const isAboutGossip = ['nodes', 'majority', 'gossip', 'tables'].includes(check)
        if (isAboutGossip && /TCP|UDP/.test(mend)) violations.push(`wrong advice: on ${host.name}, ${text}; ${mend}`)
      }
      const unnamed = down.filter(name => !findings.some(({ node, text }) => node === name && text.includes('disk')))
      violations.push(...unnamed.map(name => `unexplained: doctor on ${host.name} does not name the disk of ${name}`))
    }
    return violations
  }
}

export const DISKS: Kind<DiskCluster> = { Cluster: DiskCluster, checkers: [StateChecker, DiskChecker] }
