// Pods that serve some ports, and probes between them. One process has the sockets of all, which makes a matrix cheap.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { DEADLINE_MS } from '../harness/wait.ts'
import { isReady, type Pod } from './kubernetes-api.ts'
import { pod } from './kubernetes-pods.ts'
import type { Kubernetes } from './kubernetes.ts'

export type Port = Readonly<{ protocol: 'TCP' | 'UDP' | 'SCTP'; port: number }>
export type Probe = Port & Readonly<{ name: string; netns: string; address: string; isAllowed: boolean }>

export type PodPlan = Readonly<{
  namespace: string
  name: string
  node: string
  labels: Record<string, string>
  containerPorts: readonly object[]
}>

/** Addresses are IPv4, then IPv6. */
export type ServingPod = PodPlan & Readonly<{
  key: string
  netns: string
  addresses: string[]
  clusterIps: string[]
  ports: (Port & { nodePort: number })[]
}>

const ATTEMPT_SECONDS = 2

export class Prober {
  readonly #k8s: Kubernetes
  readonly #child = spawn('python3', [join(import.meta.dirname, 'prober.py')], { stdio: ['pipe', 'pipe', 'inherit'] })
  readonly #lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]()

  constructor(k8s: Kubernetes) {
    this.#k8s = k8s
  }

  /** Starts a pod with a dual-stack NodePort Service, and its namespace if that is missing. */
  async startPod(plan: PodPlan, ports: readonly Port[]): Promise<ServingPod> {
    const k8s = this.#k8s
    const { containerPorts, labels, name, namespace, node } = plan
    const base = `/api/v1/namespaces/${namespace}`
    await k8s.until(`${namespace} has its service account`, async () => {
      await k8s.api.send('POST', '/api/v1/namespaces', { metadata: { name: namespace } })
      return (await k8s.api.send('GET', `${base}/serviceaccounts/default`)).status === 200
    })
    const metadata = { name, namespace, labels }
    await k8s.api.create({ ...pod(name, node, { ports: containerPorts }), metadata })
    await k8s.api.create({ apiVersion: 'v1', kind: 'Service', metadata,
      spec: { type: 'NodePort', selector: labels, ipFamilyPolicy: 'RequireDualStack',
        ports: ports.map((port, n) => ({ ...port, name: `p${n}` })) } })
    const { spec } = await k8s.api.call<{ spec: { clusterIPs: string[]; ports: ServingPod['ports'] } }>('GET',
      `${base}/services/${name}`)
    const { status } = await k8s.until(`${namespace}/${name} is ready`, async () => {
      const one = await k8s.api.call<Pod>('GET', `${base}/pods/${name}`)
      return isReady(one) && one
    })
    const task = (await k8s.lab.client(node).tasks()).find(({ endpoints }) => endpoints[0]?.address === status.podIP)!
    const netns = k8s.lab.path(node, `/run/netns/${task.netns}`)
    await this.#ask({ serve: netns, ports: [...new Set(ports.map(({ port }) => port))] })
    return { ...plan, key: `${namespace}/${name}`, netns, addresses: status.podIPs!.map(({ ip }) => ip),
      clusterIps: spec.clusterIPs, ports: spec.ports }
  }

  /** Returns the network namespace of the host. */
  async serveOnHost(host: string, port: number): Promise<string> {
    const netns = this.#k8s.lab.path(host, '/proc/1/ns/net')
    await this.#ask({ serve: netns, ports: [port] })
    return netns
  }

  /** One attempt. Returns the probes whose result is not the expected one. */
  async mismatches(probes: readonly Probe[], seconds = DEADLINE_MS / 1000): Promise<string[]> {
    const results = await this.#ask({ seconds,
      probes: probes.map((
        { address, isAllowed, netns, port, protocol },
      ) => [netns, protocol, address, port, isAllowed]) })
    return probes.flatMap(({ address, isAllowed, name, port, protocol }, n) =>
      results[n] === (isAllowed ? 'open' : 'closed') ? [] : `${name} (${address} ${port}/${protocol}): ${results[n]}`
    )
  }

  /** Repeats all probes until one attempt has no mismatch, or the deadline has passed. */
  async settle(probes: readonly Probe[]): Promise<string[]> {
    const endMs = performance.now() + DEADLINE_MS
    for (let seconds = ATTEMPT_SECONDS;; seconds += 1) {
      const mismatches = await this.mismatches(probes, seconds)
      if (mismatches.length === 0 || performance.now() > endMs) return mismatches
    }
  }

  close(): void {
    this.#child.kill()
  }

  async #ask(request: object): Promise<string[]> {
    this.#child.stdin.write(`${JSON.stringify(request)}\n`)
    const { done, value } = await this.#lines.next()
    if (done) throw new Error('the prober has exited')
    return JSON.parse(value)
  }
}
