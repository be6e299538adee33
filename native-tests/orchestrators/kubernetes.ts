// A real Kubernetes cluster on the nodes of a lab, without a pod network. Its processes, mounts and cgroups are all
// inside the lab's, and are removed with it. It is dual-stack, so the lab needs `ipv6: true`.
import { randomBytes } from 'node:crypto'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { exec } from '../../src/base/exec.ts'
import type { Hosts } from '../harness/examples.ts'
import { makeRootfs } from '../harness/images.ts'
import { type Lab, ROOT } from '../harness/lab.ts'
import type { Needs } from '../harness/needs.ts'
import { type Page, runPage, withEnvironment } from '../harness/pages.ts'
import type { Running } from '../harness/running.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { KubernetesApi } from './kubernetes-api.ts'
import {
  API_ADDRESS, API_PORT, API_SERVICE, configFiles, CREATE_CERTIFICATE, FLAGS, HOME, IMAGE, KUBECONFIG, kubeletFlags,
  proxyFlags, type ProxyMode,
} from './kubernetes-config.ts'
import { BIN, inOwnCgroups, NEEDS, prepareHost } from './programs.ts'

const CONTAINERD_BIN = join(ROOT, 'node_modules', '.databases', 'usr', 'bin')
export const KUBERNETES_NEEDS: Needs = {
  ...NEEDS, tools: [...NEEDS.tools!, 'openssl'], files: [join(CONTAINERD_BIN, 'containerd')],
}
/** Rarer garbage collection and fewer idle threads save CPU. */
export const ENVIRONMENT = ['env', `TMPDIR=${HOME}`, `HOME=${HOME}`, 'GOGC=400', 'GOMAXPROCS=1',
  `PATH=${BIN}:${CONTAINERD_BIN}:${CONTAINERD_BIN}/../sbin:/usr/sbin:/usr/bin:/sbin:/bin`]
/** The test process is outside the lab's network, but can open its Unix sockets. */
const RELAY = `net.createServer(near => stream.pipeline(near, net.connect({ host: '${API_ADDRESS}', port: ${API_PORT},
  noDelay: true }), near, () => {})).listen('${HOME}/api.sock')`
const LAST_LINES = 15
/** The full name of the image in the guide's example. */
const GUIDE_IMAGE = 'docker.io/library/busybox:1.37'

export const addressOf = (node: string): string => `192.168.56.1${node.at(-1)}`
export const address6Of = (node: string): string => `fd00:56::1${node.at(-1)}`

export class Kubernetes {
  readonly lab: Lab
  /** Set by up(). */
  api!: KubernetesApi
  /** By "NODE/NAME". */
  readonly #programs = new Map<string, Running>()
  #crash: string | undefined

  constructor(lab: Lab) {
    this.lab = lab
  }

  /** Like `lab.test`. After a failure it also prints the cluster's warnings and the ends of its logs. */
  test(name: string, body: (t: Test) => Promise<void>): void {
    this.lab.test(name, async t => {
      let hasThrown = true
      try {
        await body(t)
        hasThrown = false
      } finally {
        if (hasThrown || !t.passing()) for (const line of (await this.#diagnosis()).split('\n')) t.comment(line)
      }
    })
  }

  /** A test that the later ones depend on: if it throws, they fail at once. */
  setUp(name: string, body: (t: Test) => Promise<void>): void {
    this.test(name, t => body(t).catch(error => {
      this.lab.failSetUp(error)
      throw error
    }))
  }

  /** Afterwards the nodes are registered but not ready, and kube-proxy runs in iptables mode. */
  async up(): Promise<void> {
    const { lab } = this
    const token = randomBytes(16).toString('hex')
    await this.prepare(token)
    this.connect(`${HOME}/api.crt`, token)
    this.startComponent('kube-apiserver')
    await this.until('the API server is ready', async () => (await this.api.send('GET', '/readyz')).status === 200)
    this.startComponent('kube-controller-manager')
    this.startComponent('kube-scheduler')
    await Promise.all(lab.nodes.map(node => this.#join(node)))
    await this.startProxies('iptables')
    for (const namespace of ['default', 'kube-system']) {
      await this.#untilExists(`/api/v1/namespaces/${namespace}/serviceaccounts/default`)
      await this.#untilExists(`/api/v1/namespaces/${namespace}/configmaps/kube-root-ca.crt`)
    }
  }

  /** Writes the files of all nodes, and starts etcd. */
  async prepare(token: string): Promise<void> {
    await this.#writeFiles(token)
    this.#start('node1', 'relay', process.execPath, '-e', RELAY)
    this.startComponent('etcd')
    // The API server gives up on etcd after 20 s.
    await this.#untilLogged('node1', 'etcd', 'serving insecure client requests')
  }

  /** Sets `api`. @param certificate on node1 */
  connect(certificate: string, token: string): void {
    this.api = new KubernetesApi(this.lab.path('node1', `${HOME}/api.sock`),
      readFileSync(this.lab.path('node1', certificate)), token)
  }

  /** Starts containerd and then `kubelet`, which is a command. */
  startRuntime(node: string, ...kubelet: string[]): void {
    this.#start(node, 'kubelet', ...inOwnCgroups('k8s', join(import.meta.dirname, 'kubernetes-node.sh'), ...kubelet))
  }

  /** Imports IMAGE, also under the name that the guide uses. */
  async importBox(node: string): Promise<void> {
    await makeRootfs(this.lab, node, `${HOME}/box`)
    await this.#untilLogged(node, 'containerd', 'containerd successfully booted')
    await this.importImage(node, IMAGE, `${HOME}/box`, { Env: ['PATH=/bin'], Cmd: ['sleep', '2147483647'] })
    await this.tagImage(node, IMAGE, GUIDE_IMAGE)
  }

  /** Like `until`, but allows for Kubernetes' own back-off, and fails at once if a component has exited. */
  until<T>(what: string, look: () => Promise<T | false | null | undefined>): Promise<T> {
    return until(what, () => {
      if (this.#crash !== undefined) throw new Error(`${this.#crash}, while waiting until ${what}`)
      return look()
    }, 5 * DEADLINE_MS)
  }

  /** Runs on node1, and must not fail. */
  kubectl(...words: string[]): Promise<string> {
    return this.lab.out('node1', ...ENVIRONMENT, 'kubectl', `--kubeconfig=${KUBECONFIG}`, ...words)
  }

  /** Runs the examples of the guide between two of its headings. */
  followGuide(t: Test, part: Pick<Page<Hosts>, 'from' | 'until'>): Promise<void> {
    const retried = /^kubectl (?:get|exec one|-n tapmesh (?:exec|logs)) /
    return runPage(t, withEnvironment(this.lab, [...ENVIRONMENT.slice(1), `KUBECONFIG=${KUBECONFIG}`]),
      { path: 'docs/how-to/kubernetes.md', ...part, retried, varying: [[/\b10\.244\.0\.\d+/g, 'POD'],
        [/(?<=^pod\/tapmesh-|using pod\/tapmesh-)\w+/g, 'ID']] })
  }

  /** Gives an image of a node another name. */
  async tagImage(node: string, name: string, other: string): Promise<void> {
    await this.lab.out(node, ...ENVIRONMENT, 'ctr', '--connect-timeout=2m', '-n', 'k8s.io', 'images', 'tag', name, other)
  }

  /** Imports a file in the format of `docker save` into the containerd of a node. */
  async importArchive(node: string, path: string): Promise<void> {
    const command = [...ENVIRONMENT, 'ctr', '--connect-timeout=2m', '-n', 'k8s.io', 'images', 'import', path]
    const { code, stderr } = await exec(this.lab.words(node, command), 5 * DEADLINE_MS)
    if (code !== 0) throw new Error(`cannot import ${path} on ${node}: ${stderr}`)
  }

  /** Imports the directory `root` of a node into its containerd. @param settings as in an image: Cmd, Env… */
  async importImage(node: string, name: string, root: string, settings: object): Promise<void> {
    const config = { architecture: process.arch === 'x64' ? 'amd64' : process.arch, os: 'linux',
      config: settings, rootfs: { type: 'layers', diff_ids: ['sha256:%s'] } }
    const manifest = [{ Config: 'config.json', RepoTags: [name], Layers: ['layer.tar'] }]
    const work = `${HOME}/image-${randomBytes(4).toString('hex')}`
    await this.lab.sh(node, `mkdir ${work}; cd ${work}; tar -C ${root} -cf layer.tar .
      printf '${JSON.stringify(config)}' "$(openssl sha256 -r layer.tar | cut -d' ' -f1)" >config.json
      echo '${JSON.stringify(manifest)}' >manifest.json
      tar -cf image.tar manifest.json config.json layer.tar`)
    await this.importArchive(node, `${work}/image.tar`)
    await this.lab.out(node, 'rm', '-r', work)
  }

  startComponent(name: keyof typeof FLAGS): void {
    this.#start('node1', name, name, ...FLAGS[name])
  }

  /** @param name a component of the control plane, or kube-proxy */
  async stop(node: string, name: string): Promise<void> {
    const running = this.#programs.get(`${node}/${name}`)!
    this.#programs.delete(`${node}/${name}`)
    await this.lab.sh(node, `kill -KILL "$(cat ${HOME}/${name}.pid)"`)
    await running.exited()
  }

  /** Kills the kubelet and all containers of a node, then deletes it. The control plane on node1 keeps running. */
  async deleteNode(node: string): Promise<void> {
    await this.stop(node, 'kube-proxy')
    this.#programs.delete(`${node}/kubelet`)
    await this.lab.sh(node, `group=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/self/mounts)/k8s
      while grep -q 'populated 1' "$group/cgroup.events"; do
        find "$group" -name cgroup.procs -exec cat {} + | xargs -r kill -KILL || true
      done`)
    await this.api.call('DELETE', `/api/v1/nodes/${node}`)
  }

  /** Replaces a running kube-proxy and its rules. Returns when each node has rules for the API server's Service. */
  async startProxies(mode: ProxyMode): Promise<void> {
    await Promise.all(this.lab.nodes.map(async node => {
      if (this.#programs.has(`${node}/kube-proxy`)) {
        await this.stop(node, 'kube-proxy')
        await this.lab.out(node, ...ENVIRONMENT, 'kube-proxy', '--cleanup')
      }
      this.#start(node, 'kube-proxy', 'kube-proxy', ...proxyFlags(mode))
      await this.until(`kube-proxy has written the rules of ${node}`, async () => {
        const rules = await this.proxyRules(node, mode)
        return rules.includes(API_SERVICE) && rules.includes(`${API_ADDRESS}:${API_PORT}`)
      })
    }))
  }

  /** The NAT rules of kube-proxy; empty if it has none in that mode. */
  async proxyRules(node: string, mode: ProxyMode, family: 4 | 6 = 4): Promise<string> {
    const ip = family === 4 ? 'ip' : 'ip6'
    const command = mode === 'iptables' ? [`${ip}tables-save`, '-t', 'nat'] : ['nft', 'list', 'table', ip, 'kube-proxy']
    return (await this.lab.run(node, ...command)).stdout
  }

  async #writeFiles(token: string): Promise<void> {
    const { lab } = this
    await Promise.all(lab.nodes.map(async node => {
      await prepareHost(lab, node)
      // Kubernetes requires forwarding of every node.
      await lab.sh(node, `mkdir ${HOME}; echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding`)
    }))
    await lab.sh('node1', CREATE_CERTIFICATE)
    for (const [name, text] of Object.entries(configFiles(token))) {
      writeFileSync(lab.path('node1', `${HOME}/${name}`), text)
    }
    for (const node of lab.nodes.slice(1)) cpSync(lab.path('node1', HOME), lab.path(node, HOME), { recursive: true })
  }

  async #join(node: string): Promise<void> {
    this.startRuntime(node, 'kubelet', ...kubeletFlags([addressOf(node), address6Of(node)]))
    await this.#untilExists(`/api/v1/nodes/${node}`)
    await this.importBox(node)
  }

  #start(node: string, name: string, ...command: string[]): void {
    const key = `${node}/${name}`
    const running = this.lab.start(node, ...ENVIRONMENT, 'sh', '-c',
      `echo $$ >${HOME}/$0.pid; exec "$@" >>/var/log/$0.log 2>&1`, name, ...command)
    this.#programs.set(key, running)
    void running.ended.then(code => {
      if (this.#programs.get(key) === running) this.#crash ??= `${key} exited with code ${code}`
    })
  }

  async #untilExists(path: string): Promise<void> {
    await this.until(`${path} exists`, async () => (await this.api.send('GET', path)).status === 200)
  }

  async #untilLogged(node: string, name: string, text: string): Promise<void> {
    await this.until(`${name} logs "${text}"`, async () =>
      (await this.lab.run(node, 'grep', '-qs', text, `/var/log/${name}.log`)).code === 0)
  }

  async #diagnosis(): Promise<string> {
    const warnings = await this.kubectl('get', 'events', '-A', '--field-selector=type=Warning').catch(String)
    const logs = await Promise.all(this.lab.nodes.map(async node => (await this.lab.run(node, 'sh', '-c',
      `tail -n ${LAST_LINES} /var/log/*.log /var/log/pods/tapmesh*/*/*.log | cut -c-300 | sed 's/^/${node}: /'`))
      .stdout))
    return [warnings, ...logs].join('').trim()
  }
}
