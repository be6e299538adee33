// Entry of bench/swarm: tapmesh and a real Docker Swarm take turns at starting, updating and replacing tasks.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { foreignCores, type Snapshot, takeSnapshot, treeSeconds } from '../common/cpu.ts'
import { takeLock } from '../common/lock.ts'
import { checkMachine, loadNow, machineNow } from '../common/machine.ts'
import { FOREIGN_CORES_MAX } from '../common/quiet.ts'
import { closeOnSignals, roundsOf, runCommand } from '../common/runner.ts'
import { takeTurns } from '../common/turns.ts'
import { BENCH, SWARM_LATEST, writePages } from '../pages/pages.ts'
import { ROOT, treeOf, version } from '../tunnel/tapmesh.ts'
import { Cluster } from './cluster.ts'
import { Lab, run } from './lab.ts'
import { MANY_REPLICAS, REPLICAS, type Row, type Samples, SUBJECTS, type SwarmReport, swarmTextOf } from './report.ts'

const SETTLE_MS = 4000
const IDLE_MS = 8000

const COMMAND = {
  name: 'bench/swarm',
  summary: 'compare starts, updates, failover and idle cost with a real Docker Swarm.',
  options: {
    rounds: { short: 'n', value: 'N', help: 'number of rounds (default 3)' },
    tree: { value: 'TREE', help: 'measure this working tree or packaged tree as "tapmesh"' },
    json: { help: 'print JSON instead of a table' },
    write: { help: `update bench/SWARM.md and bench/results/${SWARM_LATEST}` },
  },
} as const

class Rounds {
  readonly samples: Samples = { tapmesh: {}, swarm: {} }
  disturbed = 0
  readonly #lab: Lab
  readonly #clusters: readonly Cluster[]

  constructor(lab: Lab, clusters: readonly Cluster[]) {
    this.#lab = lab
    this.#clusters = clusters
  }

  async next(): Promise<void> {
    for (const cluster of this.#clusters) await cluster.importImage()
    await sleep(SETTLE_MS)
    await this.#time('firstStart', cluster => cluster.start())
    await this.#furtherContainers()
    for (const cluster of this.#clusters) await cluster.remove()
    await sleep(SETTLE_MS)
    await this.#time('start', cluster => cluster.start())
    await this.#time('update', cluster => cluster.update())
    await this.#idle('loaded')
    await takeTurns(this.#clusters, 1, async cluster => {
      const victim = await cluster.victim()
      this.#add(cluster, 'failoverSeconds', secondsBetween(...await this.#around(() => cluster.failOver(victim))))
      await cluster.reset(victim)
    })
    await this.#idle('empty')
  }

  async #time(step: 'firstStart' | 'start' | 'update', action: (cluster: Cluster) => Promise<void>): Promise<void> {
    await takeTurns(this.#clusters, 1, async cluster => {
      const [before, after] = await this.#around(() => action(cluster))
      this.#add(cluster, `${step}Seconds`, secondsBetween(before, after))
      this.#add(cluster, `${step}CpuSeconds`, treeSeconds(before, after, cluster.roots))
    })
  }

  async #furtherContainers(): Promise<void> {
    const totalBytes = (cluster: Cluster): number => cluster.memory().privateBytes * cluster.roots.length
    await sleep(SETTLE_MS)
    const beforeBytes = this.#clusters.map(totalBytes)
    for (const cluster of this.#clusters) await cluster.scaleUp()
    await sleep(SETTLE_MS)
    for (const [n, cluster] of this.#clusters.entries()) {
      const addedBytes = totalBytes(cluster) - beforeBytes[n]!
      this.#add(cluster, 'containerMegabytes', addedBytes / (MANY_REPLICAS - REPLICAS) / 1e6)
    }
  }

  /** Idle clusters do not compete, so both are measured at once. */
  async #idle(state: 'loaded' | 'empty'): Promise<void> {
    await sleep(SETTLE_MS)
    const [before, after] = await this.#around(() => sleep(IDLE_MS))
    for (const cluster of this.#clusters) {
      const cores = treeSeconds(before, after, cluster.roots) / secondsBetween(before, after)
      const { fileBytes, privateBytes } = cluster.memory()
      this.#add(cluster, `${state}CpuPercent`, 100 * cores / cluster.roots.length)
      this.#add(cluster, `${state}Megabytes`, privateBytes / 1e6)
      this.#add(cluster, `${state}FileMegabytes`, fileBytes / 1e6)
    }
  }

  async #around(action: () => Promise<void>): Promise<[before: Snapshot, after: Snapshot]> {
    const before = takeSnapshot()
    await action()
    const after = takeSnapshot()
    // The lab does not descend from this process, so foreignCores() counts it.
    const labCores = treeSeconds(before, after, [this.#lab.pidOf()]) / secondsBetween(before, after)
    if (foreignCores(before, after) - labCores > FOREIGN_CORES_MAX) this.disturbed++
    return [before, after]
  }

  #add({ subject }: Cluster, row: Row, value: number): void {
    const values = this.samples[subject][row] ??= []
    values.push(Number(value.toFixed(3)))
    process.stderr.write(`round ${values.length} ${subject} ${row}: ${values.at(-1)}\n`)
  }
}

function secondsBetween(before: Snapshot, after: Snapshot): number {
  return (after.atMs - before.atMs) / 1000
}

async function measure(lab: Lab, tree: string, count: number): Promise<SwarmReport> {
  const engine = await run([join(ROOT, 'scripts/swarm'), 'prepare'])
  const [when, loadBefore] = [new Date().toISOString(), loadNow()]
  await lab.script(['up', '--nodes', '6', '--bare', '--no-daemon'])
  const clusters = SUBJECTS.map(subject => new Cluster(subject, lab, engine))
  await Promise.all(clusters.map(cluster => cluster.form(tree)))
  const docker = await clusters.find(({ subject }) => subject === 'swarm')!.version()
  const versions = { 'Docker Engine': docker, Node: process.versions.node, tapmesh: await version(tree) }
  const rounds = new Rounds(lab, clusters)
  for (let round = 0; round < count; round++) await rounds.next()
  const { disturbed, samples } = rounds
  return { when, rounds: count, machine: await machineNow(loadBefore), versions, disturbed, samples }
}

await runCommand(COMMAND, async values => {
  const [count, tree] = [roundsOf(values.rounds, 3), treeOf('--tree', values.tree ?? ROOT)]
  checkMachine([{ needs: { crun: 'crun', iptables: 'iptables', podman: 'podman' } }])
  const unlock = await takeLock()
  const lab = new Lab()
  const close = () => lab.script(['down']).finally(unlock)
  closeOnSignals(close)
  const report = await measure(lab, tree, count).finally(close)
  const json = `${JSON.stringify(report, null, 1)}\n`
  mkdirSync(join(BENCH, 'results'), { recursive: true })
  writeFileSync(join(BENCH, 'results', `${report.when.replaceAll(/[:.]/g, '-')}-swarm.json`), json)
  process.stdout.write(values.json ? json : swarmTextOf(report))
  if (values.write) {
    writeFileSync(join(BENCH, 'results', SWARM_LATEST), json)
    writePages()
  }
  return 0
})
