// Every Swarm command of the course prints what its page shows, and Swarm behaves as the text around them states.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { COURSE, SWARM_HOSTS } from '../../documents/course-pages.ts'
import { examplesOf, type Placeholders } from '../../harness/examples.ts'
import { ROOT } from '../../harness/lab.ts'
import { lacking } from '../../harness/needs.ts'
import { type Page, runPage } from '../../harness/pages.ts'
import { GUEST_DEADLINE_MS } from '../guest.ts'
import { Swarm } from './swarm.ts'

const OTHER_HOSTS = /^(?!swarm)/
/** These show what gossip or a scale changes a moment later. */
const retried = /^(?:(?:lb|sbox|overlay) (?:ip|bridge)|docker exec task-a)/

const varying: Placeholders = [
  [/SWMTKN-1-\w+-\w+/g, 'TOKEN'],
  [/(?<=^1-|^lb_)\w{9,10}$/g, 'NETWORK'],
  // A node numbers its marks in order.
  [/\b0x1[\da-f]{2}\b|(?<=^FWM +)\d+/g, 'MARK'],
  // Either task of chapter 9, and any packet of its connection.
  [/\b10\.0\.0\.[67]\b/g, '10.0.0.6'],
  [/\bweb-[12]$|(?<=: tcp )\d+$/g, 'N'],
  [/(?<=\d)[.:]\d{5}\b/g, ':PORT'],
  // Docker assigns these in order, so they must match, although the harness ignores them for tapmesh.
  [/\b(10\.0\.0|172\.18\.0)\.(\d+)/g, '$1/$2'],
  [/\b02:42:(?=0a)/g, '02-42:'],
]

const CREATE = 'docker service create --quiet --no-resolve-image'
const namespaceOf = (container: string) =>
  `nsenter --net=$(docker inspect -f {{.NetworkSettings.SandboxKey}} ${container})`
/** Prints the first packet that matches, after `send` has run. */
const firstPacket = (tcpdump: string,
  send: string) => `${tcpdump} 2>listening & until grep -qs listening listening; do sleep 0.5; done; rm listening
  { ${send}; } >/dev/null; wait $!`

/** By the number of the chapter. */
const STATEMENTS: Record<string, Pick<Page<Swarm>, 'setUp' | 'check'>> = {
  1: {
    setUp: swarm => swarm.sh('swarm1', 'ip link set dev eth1 mtu 1400'),
    async check(t, swarm) {
      t.match(
        await swarm.sh('swarm1', `${namespaceOf('task-a')} ip -d link show dev eth0; ip link set dev eth1 mtu 1500`),
        /eth0@if\d+: .* mtu 1450 [^]* veth /, 'eth0 is a veth, whose MTU ignores the underlay',
      )
    },
  },
  3: {
    async check(t, swarm) {
      t.equal(await swarm.sh('swarm3', 'ls /run/docker/netns | grep -c lb_ || true'), '0',
        'a node without a task has no load balancer')
      t.equal(await swarm.sh('swarm1', `docker network inspect -f '{{range .Peers}}{{println .IP}}{{end}}' course \
        | sort | xargs`), '192.168.56.11 192.168.56.12', 'the peers are the nodes with a task')
      t.match(await swarm.sh('swarm1', firstPacket('tcpdump -tn -i eth1 -c 1 udp dst port 4789',
        `${namespaceOf('task-a')} sh -c 'ip neigh flush all; ping -c 1 -W 1 -b 10.9.0.255
          ping -c 1 -W 1 -I eth0 224.0.0.1; ping -c 1 10.9.0.12'`)),
        /VXLAN, flags \[I\] \(0x08\), vni 4097\nIP 10\.9\.0\.11 > 10\.9\.0\.12: ICMP/,
        'broadcast, multicast and ARP stay on the node')
    },
  },
  4: {
    async check(t, swarm) {
      for (const name of ['web', 'unknown']) {
        t.match(await swarm.sh('swarm1', firstPacket('tcpdump -tn -i eth1 -c 1 udp dst port 53',
          `docker exec task-a nslookup -type=a ${name} || true`)), `A? ${name}.`, `"${name}" is forwarded`)
      }
    },
  },
  7: {
    async check(t, swarm) {
      const ping = (address: string) => swarm.run('swarm1', `docker exec task-a ping -c 1 -W 2 ${address}`)
      t.match(await ping('192.168.56.1'), { code: 0 }, 'a task reaches a machine without a route to it')
      t.match(await ping('172.18.0.2'), { code: 1 }, 'but not its neighbor on docker_gwbridge')
      await swarm.sh('swarm1', `${CREATE} --name direct --constraint node.hostname==swarm2 --endpoint-mode dnsrr \
        --network course -p mode=host,published=8081,target=80 localhost/whoami`)
      const address = await swarm.sh('swarm2',
        'docker inspect -f {{.NetworkSettings.Networks.course.IPAddress}} $(docker ps -lq)')
      t.match(await swarm.sh('swarm1', 'docker exec task-a ping -c 1 direct'), `from ${address}:`,
        'dnsrr resolves to the task')
      t.match(await swarm.sh('swarm-client', 'curl -s 192.168.56.12:8081; curl -s 192.168.56.11:8081 || echo refused'),
        /RemoteAddr: 192\.168\.56\.1:\d+\nrefused$/, 'mode=host keeps the address, on the node of the task only')
    },
  },
  9: {
    // Every request of the chapter passes this rule.
    setUp: swarm => swarm.sh('swarm2', 'iptables -A INPUT -p tcp --dport 8080 -j DROP'),
    async check(t, swarm) {
      t.match(await swarm.sh('swarm2', 'ss -Hltnp sport 8080'), /dockerd/, 'dockerd reserves the port')
      const networks = await swarm.sh('swarm1', `${CREATE} --detach --name plain --constraint node.hostname==swarm1 \
        localhost/whoami >/dev/null
        until docker ps -qf name=plain | grep -q .; do sleep 2; done
        ${namespaceOf('$(docker ps -lq)')} ip route`)
      t.match(networks, /^default via 172\.17\.0\.1 /, 'a service without networks and ports is on docker0')
    },
  },
}

t.test('the course on a real Swarm', { skip: lacking({ tools: ['curl', 'openssl', 'ping', 'tcpdump'] }) }, async t => {
  const swarm = new Swarm()
  t.teardown(() => swarm.down())
  await swarm.up()
  for (const { path, translations } of COURSE) {
    if (!examplesOf(readFileSync(join(ROOT, path), 'utf8')).some(({ host }) => SWARM_HOSTS.test(host))) continue
    const statements = STATEMENTS[/\d+/.exec(path)![0]]
    const options = { skippedHosts: OTHER_HOSTS, retried, retryMs: GUEST_DEADLINE_MS / 4, varying }
    await t.test(path, t => runPage(t, swarm, { path, translations, ...options, ...statements }))
  }
})
