// Causes and repairs faults on the hosts of a lab, and records them for the checker. A fault is recorded after it has
// started, and a repair before, so the record never shows less contact than the nodes had.
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { exec } from '../../src/base/exec.ts'
import type { Phase, Restore } from '../../src/cluster/services/simulation/guarantees-checker.test-kit.ts'
import { type Lab, ROOT } from '../harness/lab.ts'
import { addressOf } from '../harness/underlay.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

const LAB_SCRIPT = join(process.env['PACKAGED_TREE'] ?? ROOT, 'scripts', 'lab')
const CLOCK_STEP_FILE = '/run/clock-step'
const BACKUP = '/run/backup.tar.gz'
/** A node accepts the rows of a clock that is wrong by less. */
const CLOCK_FAULT_MS = 30_000

export class FaultyHosts {
  readonly phases: Phase[] = []
  readonly restores: Restore[] = []
  readonly #lab: Lab
  readonly #killed: Set<string>
  readonly #paused = new Set<string>()
  /** "FROM>TO" */
  readonly #cuts = new Set<string>()
  readonly #clockStepsMs = new Map<string, number>()
  readonly #backupsMs = new Map<string, number>()

  /** @param lab one without daemons, which `repair` starts */
  constructor(lab: Lab) {
    this.#lab = lab
    this.#killed = new Set(lab.nodes)
  }

  get up(): string[] {
    return this.#lab.nodes.filter(node => !this.#killed.has(node) && !this.#paused.has(node))
  }

  /** In one direction. */
  async cut(senders: readonly string[], receivers: readonly string[]): Promise<void> {
    const script = `nft 'add table ip faults; add chain ip faults cuts { type filter hook prerouting priority -500; }
      add rule ip faults cuts iifname eth1 ip saddr { ${senders.map(addressOf).join(', ')} } drop'`
    await Promise.all(receivers.map(node => this.#lab.sh(node, script)))
    for (const from of senders) for (const to of receivers) this.#cuts.add(`${from}>${to}`)
    this.#note()
  }

  async split(these: readonly string[], those: readonly string[]): Promise<void> {
    await Promise.all([this.cut(these, those), this.cut(those, these)])
  }

  async heal(): Promise<void> {
    const receivers = new Set([...this.#cuts].map(cut => cut.split('>')[1]!))
    this.#cuts.clear()
    this.#note()
    await Promise.all([...receivers].map(node => this.#lab.out(node, 'nft', 'delete table ip faults')))
  }

  async kill(node: string): Promise<void> {
    await this.#lab.daemon(node, 'kill')
    this.#killed.add(node)
    this.#note()
  }

  /** Not through Lab.daemon(), which removes NODE_OPTIONS. */
  async start(node: string): Promise<void> {
    this.stepClock(node, this.#clockStepsMs.get(node) ?? 0)
    this.#killed.delete(node)
    this.#note()
    const preload = `NODE_OPTIONS=--import=${new URL('./stepped-clock.ts', import.meta.url).href}`
    const start = [LAB_SCRIPT, 'daemon', node, 'start', '--name', this.#lab.name]
    const { code, stderr } = await exec(
      ['env', preload, `CLOCK_STEP_FILE=${CLOCK_STEP_FILE}`, ...start],
      3 * DEADLINE_MS,
    )
    if (code !== 0) throw new Error(`cannot start the daemon of ${node}: ${stderr}`)
  }

  async pause(node: string): Promise<void> {
    await this.#signal(node, 'STOP')
    this.#paused.add(node)
    this.#note()
  }

  stepClock(node: string, stepMs: number): void {
    const path = this.#lab.path(node, CLOCK_STEP_FILE)
    writeFileSync(`${path}.new`, String(stepMs))
    renameSync(`${path}.new`, path)
    this.#clockStepsMs.set(node, stepMs)
    this.#note()
  }

  async backUp(node: string): Promise<void> {
    await this.#lab.sh(node, `rm -f ${BACKUP}; tapmesh backup ${BACKUP}`)
    this.#backupsMs.set(node, performance.now())
  }

  async restore(node: string): Promise<void> {
    await this.kill(node)
    await this.#lab.tapmesh(node, 'restore', BACKUP)
    this.restores.push({ node, backupMs: this.#backupsMs.get(node)!, atMs: performance.now() })
    await this.start(node)
  }

  async loseTables(node: string): Promise<void> {
    await this.kill(node)
    await this.#lab.sh(node, 'rm /var/lib/tapmesh/cluster.db*')
    await this.start(node)
  }

  async repair(): Promise<void> {
    await this.heal()
    for (const node of this.#lab.nodes) this.stepClock(node, 0)
    for (const node of this.#paused) {
      this.#paused.delete(node)
      this.#note()
      await this.#signal(node, 'CONT')
    }
    for (const node of this.#killed) await this.start(node)
  }

  async #signal(node: string, signal: 'STOP' | 'CONT'): Promise<void> {
    await this.#lab.sh(node, `kill -${signal} "$(cat /run/tapmesh/tapmesh.pid)"`)
  }

  #note(): void {
    this.phases.push({
      fromMs: performance.now(),
      members: this.#lab.nodes,
      up: this.up,
      cuts: new Set(this.#cuts),
      hasWrongClock: [...this.#clockStepsMs.values()].some(stepMs => Math.abs(stepMs) > CLOCK_FAULT_MS),
    })
  }
}
