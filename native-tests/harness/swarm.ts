// A real Docker Swarm in the nodes of a lab (docs/reference/lab.md#run-a-real-swarm). It ends with the lab.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import { readOrEmpty } from '../../src/base/read-file.ts'
import { type Lab, ROOT } from './lab.ts'
import type { Needs } from './needs.ts'

export const SWARM_SOCKET = '/run/docker.sock'
export const SWARM_NEEDS: Needs = { tools: ['apt-get', 'iptables'], files: ['/proc/sys/net/bridge'], cgroup2: true }
/** The first start downloads the engine. */
const SCRIPT_TIMEOUT_MS = 15 * 60_000

async function script(name: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await exec(['env', '-u', 'NODE_OPTIONS', join(ROOT, 'scripts', name), ...words],
    SCRIPT_TIMEOUT_MS)
  if (code !== 0) throw new Error(`scripts/${name} ${words.join(' ')}: ${stderr}`)
  return stdout.trim()
}

/** @returns the directory of the unpacked engine, with the CLI in usr/bin/docker */
export function prepareEngine(): Promise<string> {
  return script('swarm', 'prepare')
}

/** The path of a process in each cgroup hierarchy. @param text its /proc/PID/cgroup */
function groupsIn(text: string): [hierarchy: string, path: string][] {
  return [...text.matchAll(/^(\d+:[^:]*):(.*)$/gm)].map(([, hierarchy, path]) => [hierarchy!, path!])
}

export class LabSwarm {
  readonly #lab: Lab
  #cli = ''

  /** @param lab has `daemons: false` */
  constructor(lab: Lab) {
    this.#lab = lab
  }

  /** Starts an engine on every node. The first `managers` nodes become managers; with 0, no Swarm is formed. */
  async up(managers = 1): Promise<void> {
    this.#cli = join(await prepareEngine(), 'usr/bin/docker')
    await script('lab', 'swarm', 'up', '--managers', String(managers), '--name', this.#lab.name)
  }

  /** Starts tapmesh on the same hosts, with the ports 4790 and 7947, as a cluster of managers or as single nodes. */
  async startTapmesh(peers: 'cluster' | 'none' = 'cluster'): Promise<void> {
    for (const node of this.#lab.nodes) await this.#lab.daemon(node, 'start')
    await script('lab', 'up', '--peers', peers, '--name', this.#lab.name)
  }

  async engine(node: string, action: 'start' | 'stop' | 'kill'): Promise<void> {
    await script('lab', 'swarm', action, node, '--name', this.#lab.name)
  }

  /** Runs a `docker` command, which may fail. */
  run(node: string, ...words: string[]): Promise<ExecResult> {
    return this.#lab.run(node, this.#cli, '--host', `unix://${SWARM_SOCKET}`, ...words)
  }

  /** Runs a `docker` command that must succeed. @returns its trimmed stdout */
  async docker(node: string, ...words: string[]): Promise<string> {
    return (await this.#lab.out(node, this.#cli, '--host', `unix://${SWARM_SOCKET}`, ...words)).trim()
  }

  /** @returns how many processes of containers the nodes have, and the groups in which any has left this process's */
  containerGroups(): { processes: number; outside: string[] } {
    const own = new Map(groupsIn(readFileSync('/proc/self/cgroup', 'utf8')))
    const isInside = (hierarchy: string, path: string) => `${path}/`.startsWith(join(own.get(hierarchy)!, '/'))
    const containers = this.#lab.nodes.flatMap(node => {
      const proc = this.#lab.path(node, '/proc')
      return readdirSync(proc).filter(name => /^\d+$/.test(name)).map(pid => readOrEmpty(`${proc}/${pid}/cgroup`))
    }).filter(text => /\/docker\/[0-9a-f]{64}/.test(text))
    const outside = containers.flatMap(groupsIn).filter(([hierarchy, path]) => !isInside(hierarchy, path))
    return { processes: containers.length, outside: outside.map(group => group.join(':')) }
  }
}
