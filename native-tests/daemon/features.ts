// A short use of each feature that depends on an entry of src/base/requirements.ts, for the tests that hide one.
import type { Test } from 'tap'
import type { ExecResult } from '../../src/base/exec.ts'

/** Runs a Bash script on a host of a lab that has IPv6, a cluster, and on node1 the stand-in images. */
export type RunScript = (host: string, script: string) => Promise<ExecResult>

const PRELUDE = `set -eu -o pipefail
export DOCKER_HOST=unix:///run/tapmesh/docker.sock
await() {
  local end=$((SECONDS + 60))
  until "$@" >/dev/null 2>&1; do (( SECONDS < end )) || { "$@"; return; }; sleep 0.2; done
}
get() { curl --silent --show-error --fail --max-time 3 "$@"; }
udp() { python3 -IS -c 'import socket, sys
s = socket.socket(type=socket.SOCK_DGRAM); s.settimeout(3); s.sendto(b"hello", (sys.argv[1], 5353))
assert s.recv(99) == b"hello"' "$1"; }
`
const SERVER = `sh -c 'busybox httpd -p 80 -h /etc; exec python3 -IS -c "import socket
s = socket.socket(type=socket.SOCK_DGRAM); s.bind((\\"\\", 53))
while True: s.sendto(*s.recvfrom(99))"'`
const PAGE = 'hostname'
const NODE = '192.168.56.11'
export const FLOATING = '192.168.56.10'
const INET = '198.51.100.8'
const PING = 'ping -c 1 -w 20'

type Feature = Readonly<{ node: string; client?: string; cleanUp?: string }>

const FEATURES = {
  'overlay network': { node: `tapmesh run --rm --network plain -- ${PING} 10.0.1.99` },
  'egress': { node: `tapmesh run --rm --network plain -- ${PING} ${INET}` },
  'IPv6 egress': { node: `tapmesh run --rm --network dual -- ${PING} 2001:db8:100::8` },
  'published ports': {
    node: `tapmesh service create -q --name web --constraint node.hostname==node1 --stop-grace-period 0s \
        -p 8080:80 -p 5353:53/udp -- ${SERVER}
      await get 127.0.0.1:8080/${PAGE}`,
    client: `for host in ${NODE} ${FLOATING}; do await get $host:8080/${PAGE}; await udp $host; done`,
    cleanUp: 'tapmesh service rm web',
  },
  'container port': {
    node: `docker run -d --name web -p 9000:80 busybox httpd -f -h /etc; await get 127.0.0.1:9000/${PAGE}`,
    client: `get ${NODE}:9000/${PAGE}; get ${FLOATING}:9000/${PAGE}`,
    cleanUp: 'docker rm -f web',
  },
  'bridge network': {
    node: `docker network create -d bridge app; docker run --rm --network app busybox ${PING} ${INET}`,
    cleanUp: 'docker network rm app',
  },
  'host access': { node: `tapmesh network expose plain; ${PING} 10.0.1.99`, cleanUp: 'tapmesh network unexpose plain' },
  'egress policy': {
    node: `tapmesh policy create out --egress --from label=kind=out --to fqdn=example.test --to cidr=${INET}/32
      tapmesh run --rm --label kind=out --network plain -- sh -c '${PING} ${INET} && ! ping -c 1 -w 1 192.168.56.1'`,
    cleanUp: 'tapmesh policy rm out',
  },
  'volume': { node: 'tapmesh run --rm --network plain -v data:/tapmesh-test-data -- touch /tapmesh-test-data/file' },
  'secret': { node: 'tapmesh run --rm --network plain --secret word -- grep -q hello /run/secrets/word' },
  'init': { node: 'tapmesh run --rm --network plain --init -- true' },
  'images': { node: 'docker tag busybox copy; docker rmi copy' },
  'capture': {
    node: `ip netns exec tm-peer ping 10.0.1.98 >/dev/null & trap 'kill $!' EXIT
      timeout 60 tapmesh capture --network plain -c 1 arp or icmp`,
  },
} as const satisfies Record<string, Feature>

export type FeatureName = keyof typeof FEATURES

export const FEATURE_NAMES = Object.keys(FEATURES) as FeatureName[]

export class Features {
  readonly #run: RunScript

  constructor(run: RunScript) {
    this.#run = (host, script) => run(host, PRELUDE + script)
  }

  /** Creates what the features share. None of it depends on egress. */
  async prepare(): Promise<void> {
    await this.sh(`tapmesh network create --attachable --subnet 10.0.1.0/24 plain
      tapmesh network create --attachable --ipv6 dual
      echo hello | tapmesh secret create word -
      tapmesh address create --constraint node.hostname==node1 ${FLOATING}`)
  }

  async sh(script: string, host = 'node1'): Promise<string> {
    const { code, stderr, stdout } = await this.#run(host, script)
    if (code !== 0) throw new Error(`${host}: ${script}: exit ${code}: ${stderr}${stdout}`)
    return stdout.trim()
  }

  /** `output` has both streams. */
  async doctor(): Promise<{ code: number; output: string }> {
    const { code, stderr, stdout } = await this.#run('node1', 'tapmesh doctor')
    return { code, output: stdout + stderr }
  }

  /** Asserts that each feature works. */
  async work(t: Test, names: readonly FeatureName[]): Promise<void> {
    await this.#withPeer(async () => {
      for (const name of names) {
        const { client, cleanUp, node }: Feature = FEATURES[name]
        let result = await this.#run('node1', node)
        if (result.code === 0 && client !== undefined) result = await this.#run('client', client)
        t.equal(result.code, 0, `${name} works`, { output: result.stdout + result.stderr })
        if (cleanUp !== undefined) await this.#run('node1', cleanUp)
      }
    })
  }

  /** What the commands of a feature print, without waiting for it to work. */
  async outputOf(name: FeatureName): Promise<string> {
    const { cleanUp, node }: Feature = FEATURES[name]
    return this.#withPeer(async () => {
      const { stderr, stdout } = await this.#run('node1', `await() { :; }\n${node}`)
      if (cleanUp !== undefined) await this.#run('node1', cleanUp)
      return stdout + stderr
    })
  }

  /** A namespace without a command needs no program. */
  async #withPeer<T>(body: () => Promise<T>): Promise<T> {
    await this.sh('tapmesh run -d --name peer --network plain,ip=10.0.1.99')
    try {
      return await body()
    } finally {
      await this.sh('tapmesh rm -f peer')
    }
  }
}

/** What must happen without an entry. The features that it does not list must work. */
export type Absent = Readonly<{
  /** The program or module, and how to get it. */
  named: RegExp
  /** Their commands name it. */
  refused?: readonly FeatureName[]
  /** They depend on a refused one, or no command asks for them. */
  stopped?: readonly FeatureName[]
}>

export async function checkAbsent(t: Test, features: Features, { named, refused = [], stopped = [] }: Absent) {
  t.match((await features.doctor()).output, named, 'doctor names it')
  for (const name of refused) t.match(await features.outputOf(name), named, `${name} names it`)
  await features.work(t, FEATURE_NAMES.filter(name => !refused.includes(name) && !stopped.includes(name)))
}

export const CONTAINERS = ['container port', 'bridge network'] as const
export const EGRESS = ['egress', 'IPv6 egress', 'egress policy'] as const
