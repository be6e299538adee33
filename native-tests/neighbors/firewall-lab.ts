// The scenario that ufw and firewalld share. The firewall runs on node1, which has the only task; node2 has none.
import { join } from 'node:path'
import type { Test } from 'tap'
import { deploy, deployNetwork, WHOAMI } from '../harness/deploy.ts'
import { FAMILIES } from '../harness/families.ts'
import { type Lab, ROOT, useLab } from '../harness/lab.ts'
import { removeObjects } from '../harness/reset.ts'
import type { Running } from '../harness/running.ts'
import { placeOf } from '../harness/services.ts'
import { untilListens } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { applyShownFixes, commandsOf } from './firewall-guide.ts'

export const NODE = 'node1'
/** From `scripts/setup --full`. */
const UNPACKED = join(ROOT, 'node_modules', '.firewalls')
/** A port of the host's own, which the firewall allows. */
export const HOST_PORT = 22
/** The host listens here too, and no fix may open it. */
const PRIVATE_PORT = 2222
/** The port of the host that the guide opens for tasks. */
const GUIDE_PORT = 5432

export type Firewall = Readonly<{
  name: 'ufw' | 'firewalld'
  /** Every line of a fix matches this. */
  commands: RegExp
  /** Runs once, with the packages mounted. */
  configure: () => Promise<unknown>
  start: () => Promise<unknown>
  reload: () => Promise<unknown>
  stop: () => Promise<unknown>
  /** Deletes the saved fixes, while the firewall is stopped. */
  reset: () => Promise<unknown>
}>

const ECHO_SERVER = `import socket, socketserver, sys
class Echo(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile: self.wfile.write(line)
class Server(socketserver.ThreadingTCPServer): address_family = socket.AF_INET6
Server(('::', int(sys.argv[1])), Echo).serve_forever()`

/** Keeps one connection, and prints a dot for each echo. It ends if the connection breaks. */
const ECHO_CLIENT = `import socket, sys, time
connection = socket.create_connection((sys.argv[1], int(sys.argv[2])))
while True:
    connection.sendall(b'\\n')
    assert connection.recv(1)
    print(end='.', flush=True)
    time.sleep(0.05)`

export function useFirewallLab(program: string): Lab {
  return useLab({
    nodes: 2,
    peers: 'cluster',
    ipv6: true,
    needs: { tools: ['curl', 'iptables-nft', 'nft', 'python3', 'ss'], files: [join(UNPACKED, 'usr', 'sbin', program)] },
  })
}

export class FirewallScenario {
  readonly #lab: Lab
  readonly #firewall: Firewall
  #installed: Promise<void> | undefined
  #task = ''
  #hostClients: Running[] = []

  constructor(lab: Lab, firewall: Firewall) {
    this.#lab = lab
    this.#firewall = firewall
  }

  /** Adds the tests that every firewall must pass. They leave it running, with its fixes. */
  addTests(): void {
    const [lab, firewall] = [this.#lab, this.#firewall]
    const { name } = firewall

    this.addExtraTest(`the commands of the guide open ${name}`, async t => {
      await (this.#installed ??= this.#install())
      await this.followGuide(t, name === 'ufw' ? 'ufw' : 'firewall-cmd', firewall.start,
        () => applyShownFixes(t, lab, name))
      await firewall.stop()
      await firewall.reset()
      await lab.out(NODE, 'nft', 'flush', 'ruleset')
    })

    lab.test(`${name} starts after tapmesh: doctor prints a fix that opens nothing else`, async t => {
      await (this.#installed ??= this.#install())
      await this.#setUp()
      await this.untilWorking(t, 'without a firewall')
      await firewall.start()
      for (const family of FAMILIES) {
        t.notOk(await this.answers('client', family.host(family.ofNode(NODE)), 8080), `${family.name} is blocked`)
      }
      await this.applyFixes(t)
      await this.untilWorking(t, 'after the fix')
      await this.#checkStillClosed(t)
    })

    lab.test(`the fix survives a reload and a restart of ${name}`, async t => {
      await firewall.reload()
      await this.untilWorking(t, 'after a reload')
      await firewall.stop()
      await this.untilWorking(t, 'after a stop')
      await firewall.start()
      await this.untilWorking(t, 'after a start')
      await this.untilNoFindings()
    })

    lab.test(`tapmesh recovers from a flush of the ruleset, and from the return of ${name}`, async t => {
      await lab.out(NODE, 'nft', 'flush', 'ruleset')
      await this.untilWorking(t, 'after a flush')
      await firewall.stop()
      await firewall.start()
      await this.untilWorking(t, 'after a restart')
      await this.untilNoFindings()
    })

    lab.test(`${name} starts before tapmesh`, async t => {
      await lab.daemon(NODE, 'stop')
      await firewall.stop()
      await firewall.reset()
      await lab.out(NODE, 'nft', 'flush', 'ruleset')
      await firewall.start()
      await lab.daemon(NODE, 'start')
      await this.applyFixes(t)
      await firewall.reload()
      await this.untilWorking(t, 'after the fix and a reload')
    })
  }

  /** Adds a test that emulated guests leave out, so that the file fits into a shard. */
  addExtraTest(...test: Parameters<Lab['test']>): void {
    if (process.env['NEIGHBORS'] !== 'short') this.#lab.test(...test)
  }

  /** Opens a firewall with the guide's commands for `program`, for a service that it creates and removes. */
  async followGuide(t: Test, program: string, start: () => Promise<unknown>, fix: () => Promise<unknown>) {
    const lab = this.#lab
    const address = FAMILIES[0].ofNode(NODE)
    await lab.sh(NODE, commandsOf('Set the MTU', 'tapmesh'))
    const task = await this.#deploy('mynet')
    t.match(await lab.out(task, 'ip', 'link', 'show', 'dev', 'eth0'), 'mtu 1350 ')
    const server = lab.start(NODE, 'python3', '-c', ECHO_SERVER, String(GUIDE_PORT))
    await untilListens(lab, NODE, GUIDE_PORT)
    await start()
    t.notOk(await this.answers('client', address, 8080), 'the published port is blocked')

    await lab.sh(NODE, commandsOf('Open the cluster ports', program))
    await fix()
    await until('a client reaches the task through node2',
      () => this.answers('client', FAMILIES[0].ofNode('node2'), 8080))
    await until('a client reaches the task through node1', () => this.answers('client', address, 8080))
    await until('the task reaches the internet', () => this.answers(task, FAMILIES[0].inet, 80))
    t.ok(await this.#connects('node2', address, 7946, 60), 'a node reaches the gossip port')

    t.notOk(await this.#connects(task, address, GUIDE_PORT), 'the port of the host is closed')
    await lab.sh(NODE, commandsOf('Allow egress', program))
    t.ok(await this.#connects(task, address, GUIDE_PORT, 60), 'the task reaches it')
    await server.stop()
    await removeObjects(lab)
  }

  /** Doctor's findings about the firewall of node1. */
  async #findings(): Promise<{ text: string; mend: string }[]> {
    const { checks } = await this.#lab.client(NODE).doctor()
    return checks.filter(({ name }) => name === 'firewall' || name === 'arrival')
      .flatMap(({ findings }) => findings).filter(({ node }) => node === NODE)
  }

  /** Runs doctor once it knows `expected`, and then each line of its fixes. One round must be enough. */
  async applyFixes(t: Test, expected = /inbound traffic to 8080\/tcp over IPv6/,
    commands = this.#firewall.commands): Promise<void> {
    const isOwn = (mend: string): boolean => mend.split('\n').every(line => commands.test(line))
    const findings = await until(`doctor reports ${expected}, with commands like ${commands}`, async () => {
      const found = await this.#findings()
      return found.some(({ text }) => expected.test(text)) && found.every(({ mend }) => isOwn(mend)) && found
    })
    for (const { mend, text } of findings) {
      t.comment(`${text}\n${mend}`)
      await this.#lab.sh(NODE, mend)
    }
    await this.untilNoFindings()
  }

  async untilNoFindings(): Promise<void> {
    await until('doctor finds nothing', async () => (await this.#findings()).length === 0)
  }

  async answers(from: string, host: string, port: number): Promise<boolean> {
    return (await this.#lab.run(from, 'curl', '-sf', '--connect-timeout', '1', '-m', '10', `http://${host}:${port}/`))
      .code === 0
  }

  /** Waits for published ports, the tunnel and egress in both families, and checks the host's own connections. */
  async untilWorking(t: Test, when: string): Promise<void> {
    const startMs = performance.now()
    await Promise.all(FAMILIES.flatMap(({ host, inet, ofNode }) =>
      ([
        ['client', host(ofNode(NODE)), 8080],
        ['client', host(ofNode('node2')), 8080],
        [NODE, host(ofNode(NODE)), 8080],
        [this.#task, host(inet), 80],
      ] as const).map(([from, to, port]) =>
        until(`${from} reaches ${to}:${port} ${when}`, () => this.answers(from, to, port))
      )
    ))
    t.comment(`${when}, everything answered within ${Math.round(performance.now() - startMs)} ms`)
    for (const client of this.#hostClients) {
      const echoes = client.stdout.length
      await until('a connection to the host continues', () => client.stdout.length > echoes || client.stderr !== '')
      t.equal(client.stderr, '', `${when}, a connection to the host is still open`)
    }
  }

  async #install(): Promise<void> {
    const lab = this.#lab
    await lab.sh(NODE, `mount -t overlay -o lowerdir=${UNPACKED}/usr:/usr overlay /usr
      mount -t tmpfs log /var/log
      rm -rf /etc/ufw /etc/firewalld; cp -a ${UNPACKED}/etc/{default,firewalld,ufw} /etc`)
    await this.#firewall.configure()
    lab.start('inet', ...WHOAMI)
  }

  async #setUp(): Promise<void> {
    const lab = this.#lab
    for (const port of [HOST_PORT, PRIVATE_PORT]) {
      lab.start(NODE, 'python3', '-c', ECHO_SERVER, String(port))
      await untilListens(lab, NODE, port)
    }
    this.#hostClients = FAMILIES.map(({ ofNode }) =>
      lab.start('client', 'python3', '-c', ECHO_CLIENT, ofNode(NODE), String(HOST_PORT))
    )
    await deployNetwork(lab, 'dual', { ipv6: true, subnet6: 'fd00:70::/64' })
    this.#task = await this.#deploy('dual')
  }

  /** @returns the place of the service's task */
  async #deploy(network: string): Promise<string> {
    const [task] = await deploy(this.#lab, {
      name: 'web',
      command: WHOAMI,
      networks: [{ network }],
      ports: [{ published: 8080, target: 80 }],
      constraints: [`node.hostname==${NODE}`],
    }, 80)
    return placeOf(this.#lab, task!)
  }

  async #connects(from: string, address: string, port: number, seconds = 1): Promise<boolean> {
    const { code } = await this.#lab.run(from, 'timeout', String(seconds), 'bash', '-c',
      `: </dev/tcp/${address}/${port}`)
    return code === 0
  }

  async #checkStillClosed(t: Test): Promise<void> {
    const address = FAMILIES[0].ofNode(NODE)
    t.ok(await this.#connects('node2', address, 7946, 60), 'a node reaches the gossip port')
    t.notOk(await this.#connects('client', address, 7946), 'another host does not')
    for (const from of ['client', this.#task])
      t.notOk(await this.#connects(from, address, PRIVATE_PORT), `closed for ${from}`)
    const rules = (await this.#lab.out(NODE, 'nft', 'list', 'ruleset')).split('\n')
    t.match(rules.filter(rule => /dport 4789 .*accept/.test(rule)).join('\n'), /^[^\n]*saddr 192\.168\.56\.12 [^\n]*$/,
      'the tunnel port is open only to node2')
  }
}
