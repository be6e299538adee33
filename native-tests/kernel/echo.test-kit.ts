// Two hosts with a router between them, and an echo socket in the near one.
import { exec } from '../../src/base/exec.ts'
import { createNetns, deleteNetns, primeThreadPool, withNetns } from '../../src/kernel/namespace/netns.ts'
import { type Echo, type EchoFailure, openEcho } from '../../src/kernel/socket/echo.ts'
import type { EchoAnswer } from '../../src/kernel/socket/echo-ledger.ts'
import { until } from '../harness/wait.ts'

export const [NEAR, ROUTER, FAR] = ['near', 'router', 'far'].map(name => `tm-${process.pid}-${name}`) as
  [string, string, string]
export const NEAR_ADDRESS = '10.9.1.1'
export const ROUTER_ADDRESS = '10.9.1.254'
export const FAR_ADDRESS = '10.9.2.1'
export const ROUTER_MTU = 1400

type Answer = EchoAnswer | EchoFailure

export async function sh(netns: string, script: string): Promise<string> {
  const result = await exec(['ip', 'netns', 'exec', netns, 'sh', '-euc', script])
  if (result.code !== 0) throw new Error(`${script}: ${result.stderr}`)
  return result.stdout
}

export async function makeHosts(): Promise<void> {
  await primeThreadPool()
  for (const netns of [NEAR, ROUTER, FAR]) createNetns(netns)
  await sh(ROUTER, `
    ip link set dev lo up
    ip link add name v1 type veth peer name v1 netns ${NEAR}
    ip link add name v2 type veth peer name v2 netns ${FAR}
    ip address add ${ROUTER_ADDRESS}/24 dev v1; ip link set dev v1 up
    ip address add 10.9.2.254/24 dev v2; ip link set dev v2 mtu ${ROUTER_MTU} up
    echo 1 > /proc/sys/net/ipv4/ip_forward`)
  await sh(NEAR, `ip link set dev lo up; ip address add ${NEAR_ADDRESS}/24 dev v1; ip link set dev v1 up
    ip route add default via ${ROUTER_ADDRESS}`)
  await sh(FAR, `ip link set dev lo up; ip address add ${FAR_ADDRESS}/24 dev v2; ip link set dev v2 up
    ip route add default via 10.9.2.254`)
}

export function removeHosts(): void {
  for (const netns of [NEAR, ROUTER, FAR]) deleteNetns(netns)
}

export class Asker {
  readonly answers = new Map<number, Answer>()
  readonly errors: Error[] = []
  readonly echo: Echo

  constructor(address = NEAR_ADDRESS) {
    this.echo = withNetns(NEAR, () => openEcho({
      address,
      onAnswer: answer => { this.answers.set(answer.sequence, answer) },
      onError: error => { this.errors.push(error) },
      nowMs: () => performance.now(),
    }))
  }

  async ask(sequence: number, sizeOctets: number, to = FAR_ADDRESS): Promise<Answer> {
    this.echo.send(to, sizeOctets, sequence)
    return until(`an answer to ${sequence}`, () => this.answers.get(sequence))
  }
}
