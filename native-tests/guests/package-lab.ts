// A lab of two nodes inside a guest, which runs the files of this tree's Debian package. The test itself stays on the
// host, and calls the API with curl, because every start of Node is expensive on an emulated CPU.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PACKAGE_DIRECTORY } from '../../scripts/guest.d/machine.ts'
import type { ExecResult } from '../../src/base/exec.ts'
import { SOCKET } from '../harness/lab.ts'
import type { Guest } from './guest.ts'

export const NODES = ['node1', 'node2'] as const

const TREE = '/usr/lib/tapmesh'
const CURL = `curl --silent --show-error --fail-with-body --unix-socket ${SOCKET}`
/** `await COMMAND…` polls in the guest, whose clock does not depend on the load of the host. */
const AWAIT = `await() {
  local end=$((SECONDS + 60))
  until "$@" >/dev/null 2>&1; do (( SECONDS < end )) || { "$@"; return; }; sleep 0.5; done
}`

const logOf = (node: string): string => `/tmp/${node}.log`

export class PackageLab {
  readonly #guest: Guest

  constructor(guest: Guest) {
    this.#guest = guest
  }

  /** Creates the hosts, and starts the daemons one after the other, so that the second finds a filled code cache. */
  async up(failureDetectionMultiplier = 20): Promise<void> {
    await this.#guest.sh(`mkdir -p ${TREE} /tmp/lab/scripts
      cp -r scripts/lab scripts/lab.d /tmp/lab/scripts
      mount -t overlay -o lowerdir=/tmp/lab:${PACKAGE_DIRECTORY}/files${TREE} overlay ${TREE}
      ${TREE}/scripts/lab up --bare --nodes 2 --ipv6 --no-daemon`)
    for (const node of NODES) {
      await this.sh(node,
        `echo "timers: {failureDetectionMultiplier: ${failureDetectionMultiplier}}" >>/etc/tapmesh/tapmesh.yaml`)
      await this.startDaemon(node)
    }
  }

  /**
   * Runs a Bash script, which may fail and can use `await`.
   * @param where a host ("node1", "client"), or a task's network namespace on it ("node1/web")
   */
  run(where: string, script: string): Promise<ExecResult> {
    const [host = '', task] = where.split('/')
    const enter = `read -r pid _ </run/tapmesh-lab/lab/$0/init; exec ${TREE}/scripts/lab.d/enter ${TREE} $0 $pid "$@"`
    return this.#guest.run('sh', '-c', enter, host, ...task === undefined ? [] : ['ip', 'netns', 'exec', `tm-${task}`],
      'bash', '-euo', 'pipefail', '-c', `${AWAIT}\n${script}`)
  }

  /** As `run`, but the script must succeed. @returns its trimmed stdout */
  async sh(where: string, script: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(where, script)
    if (code !== 0) throw new Error(`${where}: ${script}: exit ${code}: ${stderr}${stdout}`)
    return stdout.trim()
  }

  /** The response to GET /v1/PATH. @param pattern waits until the response matches this extended regular expression */
  async get<T>(node: string, path: string, pattern?: string): Promise<T> {
    const get = `${CURL} http://tapmesh/v1/${path}`
    return JSON.parse(await this.sh(node, pattern === undefined ? get
      : `matches() { ${get} | grep -E '${pattern}'; }; await matches || true; ${get}`)) as T
  }

  async post<Body>(node: string, path: string, body: Body): Promise<void> {
    await this.sh(node, `${CURL} --json @- http://tapmesh/v1/${path} <<'JSON'\n${JSON.stringify(body)}\nJSON`)
  }

  /** scripts/lab polls so often that it would take much of the guest's only CPU from the daemon. */
  async startDaemon(node: string): Promise<void> {
    await this.sh(node, `cd /; setsid tapmesh daemon >>${logOf(node)} 2>&1 &
      await test -S ${SOCKET} || { tail ${logOf(node)}; exit 1; }
      await ${CURL} http://tapmesh/v1/status`)
  }

  /** The first half of a planned restart: the daemon exits, and a standby process forwards. */
  async handOver(node: string): Promise<void> {
    await this.sh(node, 'pid=$(</run/tapmesh/tapmesh.pid); kill -USR2 $pid; await test ! -e /proc/$pid')
  }

  /** Kills every process of a host, by killing the first one of its PID namespace. */
  async powerOff(host: string): Promise<void> {
    await this.#guest.sh(`read -r pid _ </run/tapmesh-lab/lab/${host}/init; kill -KILL $pid`)
  }

  /** Copies the console and the logs of the daemons to TEST_LOGS. */
  async keepLogs(): Promise<void> {
    const directory = process.env['TEST_LOGS']
    if (!directory) return
    writeFileSync(join(directory, 'console.log'), this.#guest.console)
    for (const node of NODES) {
      writeFileSync(join(directory, `${node}.log`), await this.#guest.out('cat', logOf(node)).catch(String))
    }
  }
}
