// Runs Docker Engine, as unpacked by scripts/setup, on lab hosts. Nothing comes from a registry.
import { join } from 'node:path'
import type { ExecResult } from '../../src/base/exec.ts'
import { type Lab, ROOT } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

const UNPACKED = join(ROOT, 'node_modules', '.databases')
const SCRIPT = join(import.meta.dirname, 'docker-engine.sh')
const HOME = '/run/engine'
const START_TIMEOUT_MS = 180_000
/** Tests that use this file require this program. */
export const DOCKERD = join(UNPACKED, 'usr', 'sbin', 'dockerd')
export const ENGINE_SOCKET = `${HOME}/docker.sock`
const DOCKER = ['env', `DOCKER_HOST=unix://${ENGINE_SOCKET}`, join(UNPACKED, 'usr', 'bin', 'docker')]

/** The engine of one host. */
export class Docker {
  readonly #lab: Lab
  readonly #node: string
  readonly #options: readonly string[]

  /** @param hasBridge the engine creates its default bridge and its iptables rules */
  constructor(lab: Lab, node: string, { hasBridge = false } = {}) {
    this.#lab = lab
    this.#node = node
    this.#options = hasBridge ? [] : ['--iptables=false', '--bridge=none']
  }

  /** Call once, before the first start(). */
  async prepare(): Promise<void> {
    this.#lab.start(this.#node, 'unshare', '-m', '--propagation', 'unchanged', SCRIPT, 'hold', UNPACKED)
    await until('the engine has its mounts', async () =>
      (await this.#lab.run(this.#node, 'test', '-s', `${HOME}/mounts.pid`)).code === 0)
  }

  /** @param options for dockerd */
  async start(...options: string[]): Promise<void> {
    const running = this.#lab.start(this.#node, SCRIPT, 'start', UNPACKED, ...this.#options, ...options)
    let hasEnded = false
    void running.ended.then(() => { hasEnded = true })
    await until(`Docker's engine answers in ${this.#node}`, async () => {
      if (hasEnded) throw new Error(await this.#lab.out(this.#node, 'tail', '-n', '20', `${HOME}/log`))
      return (await this.run('version')).code === 0
    }, START_TIMEOUT_MS)
  }

  async reload(): Promise<void> {
    await this.#lab.sh(this.#node, `kill -HUP "$(cat ${HOME}/pid)"`)
    await until('the engine has reloaded its configuration', async () =>
      (await this.#lab.out(this.#node, 'cat', `${HOME}/log`)).includes('Reloaded configuration'))
  }

  async stop(signal: 'TERM' | 'KILL' = 'TERM'): Promise<void> {
    await this.#lab.sh(this.#node, `pid=$(cat ${HOME}/pid); kill -${signal} "$pid"
      timeout 60 tail --pid="$pid" -f /dev/null`)
  }

  /** Creates the busybox image "box", with a web page that contains the host's name. */
  async makeImage(): Promise<void> {
    await this.#lab.sh(this.#node, `cd ${HOME}; mkdir -p box/bin box/www; cp "$(command -v busybox)" box/bin
      chroot box /bin/busybox --install -s /bin; hostname >box/www/index.html
      ln -s usr/lib usr/lib64 box # with the machine's /usr in it, the container has curl
      tar -C box -cf box.tar .; rm -r box`)
    await this.out('import', '-c', 'CMD ["httpd","-f","-h","/www"]', `${HOME}/box.tar`, 'box')
  }

  run(...words: string[]): Promise<ExecResult> {
    return this.#lab.run(this.#node, ...DOCKER, ...words)
  }

  /** Returns the output of a command that must succeed. */
  async out(...words: string[]): Promise<string> {
    return (await this.#lab.out(this.#node, ...DOCKER, ...words)).trim()
  }

  /** Returns the error output of a command that must fail. */
  async refusal(...words: string[]): Promise<string> {
    const { code, stderr, stdout } = await this.run(...words)
    if (code === 0) throw new Error(`docker ${words.join(' ')} did not fail: ${stdout}`)
    return stderr
  }

  /** Starts a background container that serves that web page. */
  async begin(name: string, network: string, ...options: string[]): Promise<void> {
    await this.out('run', '-d', '--name', name, '--pull', 'never', '--network', network, '--dns', '127.0.0.12',
      '-v', '/usr:/usr:ro', ...options, 'box')
  }
}
