// Nomad on the nodes of a lab: node1 is the server, and every node is a client.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Lab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { curl } from '../harness/traffic.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { addressOf } from '../networking/ingress-lab.ts'
import { BIN, inOwnCgroups } from './programs.ts'

const SERVER = 'node1'
const CONFIG = '/run/nomad.hcl'
const LOG_LINES = 25

/** It contacts nothing outside the lab, and a client that stalls does not lose its allocations. */
const configOf = (node: string): string => `
data_dir = "/run/nomad"
bind_addr = "${addressOf(node)}"
disable_update_check = true
disable_anonymous_signature = true
consul {
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}
server {
  enabled = ${node === SERVER}
  bootstrap_expect = 1
  heartbeat_grace = "1h"
}
client {
  enabled = true
  servers = ["${addressOf(SERVER)}"]
  network_interface = "eth1"
  cpu_total_compute = 4000
  options = {
    "driver.allowlist" = "raw_exec"
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
  }
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
`

export class Nomad {
  readonly #lab: Lab
  readonly #agents = new Map<string, Running>()

  constructor(lab: Lab) {
    this.#lab = lab
  }

  /** Starts the agent of a node, the server's first, and waits until it can run tasks. Call prepareHost first. */
  async start(node: string): Promise<void> {
    writeFileSync(this.#lab.path(node, CONFIG), configOf(node))
    this.#agents.set(node,
      this.#lab.start(node, ...inOwnCgroups('nomad', join(BIN, 'nomad'), 'agent', '-config', CONFIG)))
    // A client that finds no leader waits for up to 30 seconds before it tries again.
    if (node === SERVER) await this.until('Nomad has a leader', () => this.api('jobs').catch(() => null))
    await this.until('all clients are ready', async () => {
      const nodes = await this.api<{ Status: string; Drivers: Record<string, { Healthy: boolean }> | null }[]>('nodes')
      return nodes.filter(({ Drivers, Status }) => Status === 'ready' && Drivers?.['raw_exec']?.Healthy === true)
        .length === this.#agents.size
    })
  }

  /** The response to /v1/PATH. @param options of curl */
  async api<T>(path: string, ...options: string[]): Promise<T> {
    return JSON.parse(await curl(this.#lab, SERVER, ...options, `http://${addressOf(SERVER)}:4646/v1/${path}`)) as T
  }

  async runJob(hcl: string): Promise<void> {
    const job = await this.api('jobs/parse', '--json', JSON.stringify({ JobHCL: hcl }))
    await this.api('jobs', '--json', JSON.stringify({ Job: job }))
  }

  /** `until`, with room for Nomad's own retries, and with the agents' logs in its error. */
  until<T>(what: string, look: () => Promise<T | false | null | undefined>): Promise<T> {
    return until(what, look, 3 * DEADLINE_MS).catch((error: Error) => {
      const logs = [...this.#agents].flatMap(([node, { stderr, stdout }]) =>
        (stdout + stderr).trim().split('\n').slice(-LOG_LINES).map(line => `${node}: ${line}`))
      throw new Error([error.message, ...logs].join('\n'), { cause: error })
    })
  }
}
