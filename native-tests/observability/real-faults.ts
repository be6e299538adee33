// The faults of real-faults.long.test.ts. The patterns describe what a finding must report, and allow for other wording.
import { joinThrough, nodesOf } from '../harness/cluster.ts'
import type { Lab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { serviceOf, untilRunning } from '../harness/services.ts'
import { slowDown } from '../harness/slow-disk.ts'
import { ping, untilListens } from '../harness/traffic.ts'
import { addressOf } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'

export const MANAGERS: readonly string[] = ['node1', 'node2', 'node3']
export const STATE = '/var/lib/tapmesh'
export const WEB_PORT = 8080
const SLEEP = ['--', 'sleep', '9999']
const DAEMON = '"$(cat /run/tapmesh/tapmesh.pid)"'
/** It responds to every query, without records. */
const NAME_SERVER = `import socket
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(('192.168.56.1', 53))
while True:
    query, client = server.recvfrom(2000)
    server.sendto(query[:2] + bytes([0x81, 0x80]) + query[4:], client)`

export type Fault = Readonly<{
  what: string
  inject: () => Promise<unknown>
  /** Whether the cluster is short of its specification or of its service, judged without doctor. */
  isFelt: () => Promise<boolean>
  /** One finding must match both: the affected object or node, and the cause. */
  names: RegExp
  cause: RegExp
  repair: () => Promise<unknown>
  /** Packets do not arrive, so doctor may suspect a firewall. */
  losesPackets?: true
  /** The node falls silent as behind a firewall, so doctor is watched for a while, and must then still be right. */
  misleads?: true
  /** The daemon repairs it within seconds, so it is injected again, as by a program that keeps changing the host. */
  recurs?: true
}>

export const httpd = (listen: string): string[] => ['/bin/busybox', 'httpd', '-f', '-p', listen, '-h', '/usr']

export async function isServed(lab: Lab, node: string, port: number): Promise<boolean> {
  return (await lab.run('client', 'curl', '-s', '-m', '1', `${addressOf(node)}:${port}`)).code === 0
}

/** In the order in which they run. The last one adds a node. */
export function faultRounds(lab: Lab): Fault[][] {
  const kit = makeKit(lab)
  const alone = [...networkFaults(lab, kit), ...nodeFaults(lab, kit), ...diskFaults(lab, kit), fullIngress(lab, kit)]
  return [[...serviceFaults(lab, kit), ...taskFaults(lab, kit)], hostFaults(lab, kit), ...alone.map(fault => [fault])]
}

type Kit = ReturnType<typeof makeKit>

function makeKit(lab: Lab) {
  const create = (name: string, ...options: string[]) =>
    lab.tapmesh('node1', 'service', 'create', '-d', '--name', name, ...options)
  const remove = (name: string) => lab.client('node1').removeService(name)
  const lacksTasks = async (name: string): Promise<boolean> => {
    const { running, wanted } = await serviceOf(lab, 'node1', name)
    return running < wanted
  }
  return {
    create,
    remove,
    lacksTasks,
    on: (node: string) => ['--constraint', `node.hostname==${node}`],
    isDown: async (node: string) =>
      (await nodesOf(lab, 'node1')).some(one => one.name === node && one.status === 'Down'),
    refuses: async (node: string, port = WEB_PORT) => !await isServed(lab, node, port),
    /** Whether a task on `from` gets no reply from one on `to`. */
    isCutOff: async (from: string, to: string, ...options: string[]) =>
      (await ping(lab, `${from}/probe`, `10.12.0.10${to.at(-1)}`, '-c1', '-W1', ...options)).received === 0,
    /** A service that cannot run its tasks. */
    service: (what: string, name: string, cause: RegExp, ...options: string[]): Fault => ({
      what,
      cause,
      names: new RegExp(`service ${name}\\b`),
      inject: () => create(name, ...options),
      isFelt: () => lacksTasks(name),
      repair: () => remove(name),
    }),
    /** Rules of a site's firewall, on a node. */
    firewall: (node: string, hook: string, ...rules: string[]) => ({
      losesPackets: true as const,
      inject: () =>
        lab.sh(node, `nft -f - <<'END'
        table inet site {
          chain filter { type filter hook ${hook} priority 0; ${rules.map(rule => `${rule} drop;`).join(' ')} }
        }\nEND`),
      repair: () => lab.sh(node, 'nft delete table inet site'),
    }),
  }
}

function serviceFaults(lab: Lab, { create, lacksTasks, on, refuses, remove, service }: Kit): Fault[] {
  const slowly = ['--restart-delay', '20s']
  let holder: Running
  return [{
    what: 'a task that listens only on loopback',
    names: /service shy\b/,
    cause: /not listen(?:ing)? on 80\/tcp, so/,
    inject: () =>
      create('shy', '-p', '8083:80', '--health-cmd', 'true', '--health-interval', '5s', '--',
        ...httpd('127.0.0.1:80')),
    isFelt: async () => !await lacksTasks('shy') && await refuses('node1', 8083),
    repair: () => remove('shy'),
  },
    service('an unsatisfiable constraint', 'picky', /constraint/, '--constraint', 'node.labels.gpu==yes', ...SLEEP),
    service('a reservation that no node has room for', 'greedy', /insufficient|memory/, '--reserve-memory', '4000G',
      ...SLEEP),
    service('more replicas than the nodes may run', 'spread', /per.node/, '--replicas', '4', '--replicas-max-per-node',
      '1', ...SLEEP),
    service('a missing program', 'typo', /cannot run "nosuchprogram"/, ...slowly, '--', 'nosuchprogram'),
    service('a missing image', 'unpulled', /image|pull/, ...slowly, '--image', 'localhost/nosuchimage:1'),
    service('a missing bind path', 'unbound', /\/srv\/nothing/, ...slowly, '--mount',
      'type=bind,source=/srv/nothing,target=/mnt', ...SLEEP),
    service('a crashing task', 'crasher', /exit\D+3/, ...slowly, '--', 'sh', '-c', 'exit 3'),
    service('an unhealthy task', 'sick', /unhealthy/, ...slowly, '--health-cmd', 'false', '--health-interval', '500ms',
      '--health-retries', '1', ...SLEEP),
    {
      what: 'a full network',
      names: /crowd\b/,
      cause: /no available addresses/,
      async inject() {
        await lab.client('node1').createNetwork({ name: 'tiny', subnet: '10.13.0.0/29' })
        await create('crowd', '--network', 'tiny', '--replicas', '5', ...SLEEP)
      },
      isFelt: () => lacksTasks('crowd'),
      repair: () => remove('crowd'),
    }, {
    what: 'a paused update',
    names: /service stuck\b/,
    cause: /paused/,
    async inject() {
      await create('stuck', ...slowly, '--env', 'CODE=', '--', 'sh', '-c',
        '[ -z "$CODE" ] || exit $CODE; exec sleep 9999')
      await untilRunning(lab, 'node1', 'stuck', 1)
      await lab.tapmesh('node1', 'service', 'update', '-d', '--env-add', 'CODE=4', 'stuck')
    },
    isFelt: () => lacksTasks('stuck'),
    repair: () => remove('stuck'),
  }, {
    what: 'a lost volume',
    names: /service db\b/,
    cause: /volume "data" is missing on node2/,
    async inject() {
      await create('db', ...on('node2'), '--mount', 'source=data,target=/mnt', '--', 'sh', '-c',
        'echo 1 >/mnt/rows; exec sleep 9999')
      await untilRunning(lab, 'node1', 'db', 1)
      const { pid } = (await lab.client('node2').tasks()).find(({ name }) => name.startsWith('db.'))!
      await lab.sh('node2', `rm -r ${STATE}/volumes/data; kill -KILL ${pid}`)
    },
    isFelt: () => lacksTasks('db'),
    repair: () => remove('db'),
  }, {
    what: 'a published port that another program has taken',
    names: /^node3: .*8081/,
    cause: /in use by busybox/,
    async inject() {
      // The cluster learns of the program only after some seconds.
      await create('late', '-p', '8082:80', '--', ...httpd('80'))
      holder = lab.start('node3', ...httpd('127.0.0.1:8081'))
      await untilListens(lab, 'node3', 8081)
      await lab.client('node1').updateService('late', { portsAdd: [{ published: 8081, target: 80 }] })
    },
    isFelt: async () => !await refuses('node1', 8081) && await refuses('node3', 8081),
    repair: () => Promise.all([holder.stop('SIGKILL'), remove('late')]),
  }]
}

function taskFaults(lab: Lab, { isCutOff }: Kit): Fault[] {
  return [{
    what: 'a guest whose owner is gone',
    names: /^node1: .*guest/,
    cause: /network it shared/,
    async inject() {
      await lab.runTask('node1', 'owner', 'app', 'sleep', '9999')
      await lab.tapmesh('node1', 'run', '-d', '--name', 'guest', '--network', 'container:owner', ...SLEEP)
      await lab.client('node1').removeTask('owner', true)
    },
    isFelt: async () => (await ping(lab, 'node1/guest', '10.12.0.101', '-c1', '-W1')).received === 0,
    repair: () => lab.client('node1').removeTask('guest', true),
  }, {
    what: 'a deleted TAP whose name is taken',
    names: /^node2: .*task probe/,
    cause: /eth0/,
    inject: () =>
      lab.shWithDaemonPaused('node2', 'ip -n tm-probe link del eth0; ip -n tm-probe link add eth0 type bridge'),
    isFelt: () => isCutOff('node1', 'node2'),
    repair: () => lab.sh('node2', 'ip -n tm-probe link del eth0'),
  }, {
    what: 'a dead name server',
    names: /^node3: /,
    cause: /name server 192\.168\.56\.1 does not respond/,
    inject: () => lab.sh('node3', 'echo nameserver 192.168.56.1 >/etc/resolv.conf'),
    isFelt: async () =>
      /SERVFAIL/.test((await lab.run('node3/probe', 'dig', '+tries=1', '@127.0.0.11', 'a.example')).stdout),
    repair: async () => lab.start('client', 'python3', '-c', NAME_SERVER),
  }]
}

function hostFaults(lab: Lab, { refuses }: Kit): Fault[] {
  return [{
    // With a working nft, the daemon restores its tables at once.
    what: 'a flushed ruleset and a broken nft',
    names: /^node1: .*published ports/,
    cause: /\bnft\b/,
    inject: () => lab.shWithDaemonPaused('node1', 'nft flush ruleset; mount --bind /bin/false "$(command -v nft)"'),
    isFelt: () => refuses('node1'),
    repair: () => lab.sh('node1', 'umount "$(command -v nft)"'),
  }, {
    what: 'forwarding turned off',
    names: /^node2: /,
    cause: /forward/,
    recurs: true,
    inject: () => lab.sh('node2', 'sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.eth1.forwarding=0'),
    isFelt: () => refuses('node2'),
    repair: () => lab.sh('node2', 'sysctl -qw net.ipv4.conf.eth1.forwarding=1'),
  }, {
    what: 'a deleted ingress device whose name is taken',
    names: /^node3: .*(?:8080|published ports)/,
    cause: /tm-ingress/,
    inject: () => lab.shWithDaemonPaused('node3', 'ip link del tm-ingress; ip link add tm-ingress type bridge'),
    isFelt: () => refuses('node3'),
    repair: () => lab.sh('node3', 'ip link del tm-ingress'),
  }]
}

function networkFaults(lab: Lab, { firewall, isCutOff, refuses }: Kit): Fault[] {
  const doubts = async (node: string, peer: string) =>
    (await lab.client(node).peers()).some(({ doubtful, name }) => name === peer && doubtful)
  return [{
    what: 'a firewall that forwards nothing',
    names: /^node2: published ports/,
    cause: /table inet site drops/,
    ...firewall('node2', 'forward', ''),
    isFelt: () => refuses('node2'),
  }, {
    what: 'VXLAN blocked on a host',
    names: /^node3: /,
    cause: /4789.*table inet site/,
    ...firewall('node3', 'input', 'udp dport 4789'),
    isFelt: () => isCutOff('node1', 'node3'),
  }, {
    what: 'VXLAN blocked between two nodes',
    names: /^node2 → node3: /,
    cause: /UDP port 4789 is blocked/,
    ...firewall('node2', 'postrouting', `ip daddr ${addressOf('node3')} udp dport 4789`),
    isFelt: () => isCutOff('node2', 'node3'),
  }, {
    what: 'gossip blocked in one direction',
    names: /^node2 → node3: /,
    cause: /UDP port 7946/,
    ...firewall('node2', 'postrouting', `ip daddr ${addressOf('node3')} udp dport 7946`),
    isFelt: () => doubts('node3', 'node2'),
  }, {
    what: 'the TCP port of a node blocked',
    names: /^[^:]*node3: /,
    cause: /TCP port 7946|7946\/tcp/,
    ...firewall('node3', 'input', 'tcp dport 7946'),
    isFelt: async () => (await lab.run('node1', 'timeout', '2', 'tapmesh', 'service', 'logs', 'web')).code !== 0,
  }, {
    what: 'the UDP gossip port of a node blocked',
    names: /^[^:]*node3: /,
    cause: /UDP port 7946/,
    ...firewall('node3', 'prerouting', 'udp dport 7946'),
    isFelt: () => doubts('node3', 'node1'),
  }, {
    what: 'a narrowed MTU',
    names: /^node\d → node3: /,
    cause: /path MTU is 1400/,
    ...firewall('node3', 'prerouting', 'iifname eth1 meta length 1401-1500'),
    isFelt: () => isCutOff('node1', 'node3', '-s', '1400', '-M', 'do'),
  }]
}

function nodeFaults(lab: Lab, { isDown, refuses }: Kit): Fault[] {
  let limiter: Running
  const each = (nodes: readonly string[], action: 'kill' | 'start') => async () => {
    for (const node of nodes) await lab.daemon(node, action)
  }
  return [{
    what: 'a stopped daemon',
    names: /^node3: /,
    cause: /stopped|no daemon responds/,
    misleads: true,
    inject: () => lab.sh('node3', `kill -STOP ${DAEMON}`),
    isFelt: () => isDown('node3'),
    repair: () => lab.sh('node3', `kill -CONT ${DAEMON}`),
  }, {
    what: 'a starved daemon',
    names: /^node3: /,
    cause: /CPU|its load/,
    misleads: true,
    async inject() {
      // As cpulimit does it. Reading from the test is the pause, so the script ends with the daemon running.
      limiter = lab.start('node3', 'bash', '-c',
        `while kill -STOP ${DAEMON}; read -t 2; ended=$?; kill -CONT ${DAEMON}; [ $ended != 0 ]; do sleep 0.05; done`)
    },
    isFelt: () => refuses('node3'),
    async repair() {
      limiter.write('\n')
      await limiter.exited()
    },
  }, {
    what: 'a killed daemon',
    names: /^node3: /,
    cause: /daemon is not running/,
    inject: each(['node3'], 'kill'),
    isFelt: () => isDown('node3'),
    repair: each(['node3'], 'start'),
  }, {
    what: 'an unplugged node',
    names: /^node3: /,
    cause: /down: \S+ does not respond/,
    losesPackets: true,
    inject: () => lab.setCable('node3', false),
    isFelt: () => isDown('node3'),
    repair: () => lab.setCable('node3', true),
  }, {
    what: 'a lost quorum',
    names: /cannot change the cluster/,
    cause: /missing: node2 .*node3 /,
    inject: each(['node2', 'node3'], 'kill'),
    isFelt: async () => (await lab.run('node1', 'tapmesh', 'network', 'create', 'refused')).code !== 0,
    repair: each(['node2', 'node3'], 'start'),
  }]
}

/** A new service gives the node something to write. */
function diskFaults(lab: Lab, { create, lacksTasks, on, remove }: Kit): Fault[] {
  const disk = (what: string, name: string, cause: RegExp, inject: () => unknown, repair: () => unknown): Fault => ({
    what,
    cause,
    names: new RegExp(`^node3: |service ${name}\\b`),
    async inject() {
      await inject()
      await create(name, ...on('node3'), ...SLEEP)
    },
    isFelt: () => lacksTasks(name),
    async repair() {
      await repair()
      await remove(name)
    },
  })
  let speedUp: () => unknown
  const hung = disk('a hung disk', 'writer1', /disk .*does not respond|a sync .* (?:takes|has taken)/,
    () => speedUp = slowDown(lab, 'node3'), () => speedUp())
  return [
    { ...hung, misleads: true },
    disk('a full disk', 'writer2', /disk (?:is )?full|no space left|ENOSPC/i,
      () => lab.sh('node3', `cat /dev/zero >${STATE}/fill || true`), () => lab.sh('node3', `rm ${STATE}/fill`)),
    disk('a read-only state directory', 'writer3', /read-only|EROFS/i,
      () => lab.sh('node3', `mount --bind -o ro ${STATE} ${STATE}`), () => lab.sh('node3', `umount -l ${STATE}`)),
  ]
}

function fullIngress(lab: Lab, { refuses, remove }: Kit): Fault {
  return {
    what: 'a node that joins a full ingress network',
    names: /node4/,
    cause: /no (?:free|available) address/,
    async inject() {
      // Services without tasks, so that none is waiting.
      for (let n = 0; n < 29; n += 1) {
        await lab.client('node1').createService({ name: `idle${n}`, replicas: 0, command: ['true'],
          ports: [{ published: 9000 + n, target: 80 }] })
      }
      await until('the network is full',
        async () => ((await lab.client('node1').network('ingress')).lacks?.length ?? 0) > 0)
      await joinThrough(lab, 'node1', 'node4', 'worker')
    },
    isFelt: () => refuses('node4'),
    async repair() {
      for (let n = 0; n < 29; n += 1) await remove(`idle${n}`)
    },
  }
}
