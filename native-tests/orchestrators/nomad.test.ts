// Nomad with `mode = "cni/pods"` on two nodes, set up as in docs/how-to/nomad.md.
import { join } from 'node:path'
import { untilEqual } from '../harness/cluster.ts'
import { untilBalanced, WHOAMI } from '../harness/deploy.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { runPage, sequelOf, withEnvironment } from '../harness/pages.ts'
import { curl } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'
import { deployStable } from '../networking/converged.ts'
import { addressOf } from '../networking/ingress-lab.ts'
import { Nomad } from './nomad.ts'
import { BIN, NEEDS, prepareHost } from './programs.ts'

const GUIDE = 'docs/how-to/nomad.md'
const STATIC_PORT = 8080

const service = (name: string, mode: 'alloc' | 'host', port: string): string => `
    service {
      name = "${name}"
      provider = "nomad"
      address_mode = "${mode}"
      port = "${port}"
      check {
        type = "http"
        path = "/"
        address_mode = "${mode}"
        interval = "1s"
        timeout = "1m"
      }
    }`
const JOB = `
job "shop" {
  type = "system"
  group "web" {
    network {
      mode = "cni/pods"
      port "fixed" {
        static = ${STATIC_PORT}
        to = 80
      }
      port "any" {
        to = 80
      }
    }
    ${service('direct', 'alloc', 'any')}
    ${service('mapped', 'host', 'any')}
    task "whoami" {
      driver = "raw_exec"
      config {
        command = "${join(ROOT, 'bin', 'tapmesh')}"
        args = ["whoami", "--port", "80"]
      }
      logs {
        disabled = true
      }
    }
  }
}`

type Allocation = Readonly<{
  ID: string
  NodeName: string
  ClientStatus: string
  NetworkStatus: { Address: string; DNS: { Servers: string[] } | null }
}>
type Registration = Readonly<{ AllocID: string; Address: string; Port: number }>

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { ...NEEDS, tools: [...NEEDS.tools!, 'dig'] } })
const nomad = new Nomad(lab)
let allocations: Allocation[]
let vip: string
let hostsBefore: string[][]

const addressIn = ({ NetworkStatus }: Allocation): string => NetworkStatus.Address
const otherThan = (allocation: Allocation): Allocation => allocations.find(one => one !== allocation)!
/** Nomad names the network namespace after the allocation. */
const inside = ({ ID, NodeName }: Allocation, ...command: string[]): Promise<string> =>
  lab.out(NodeName, 'ip', 'netns', 'exec', ID, ...command)
const fetchFrom = (allocation: Allocation, address: string): Promise<string> =>
  inside(allocation, 'curl', '-sS', '--fail', `http://${address}/`)

async function registration(name: string, { ID }: Allocation): Promise<Registration> {
  return nomad.until(`${name} is registered`, async () =>
    (await nomad.api<Registration[]>(`service/${name}`)).find(({ AllocID }) => AllocID === ID))
}

/** The tasks, devices, routes, rules and namespaces of each host. */
function hosts(): Promise<string[][]> {
  return Promise.all(lab.nodes.map(async node => [
    ...(await lab.client(node).tasks()).map(({ name }) => name),
    ...(await lab.sh(node, 'ls /sys/class/net /run/netns; ip -4 route show table all; ip -4 rule')).split('\n'),
  ].toSorted()))
}

async function startClient(node: string): Promise<void> {
  await nomad.start(node)
  // The next node needs the network that this one has created.
  await untilEqual(lab)
}

lab.test('the guide connects Nomad, and its job responds', async t => {
  for (const node of lab.nodes) await prepareHost(lab, node)
  const variables = [`PATH=${ROOT}/bin:${BIN}:${process.env['PATH']}`, `NOMAD_ADDR=http://${addressOf('node1')}:4646`]
  await runPage(t, withEnvironment(lab, variables), {
    path: GUIDE,
    until: 'Uninstall the plugin',
    sequel: sequelOf('nomad'),
    standIns: [[/^systemctl restart nomad$/, ({ host }) => startClient(host)]],
    retried: /^nomad (?:service info|job plan) |^sed /,
    varying: [[/\b[0-9a-f]{8}(?:-[0-9a-f-]{27})?\b|(?<=hello_web_)\w+/g, 'ID'], [/\b10\.244\.0\.\d+/g, 'ADDRESS']],
  })
  await until('the allocation of the guide is gone', async () => (await lab.client('node2').tasks()).length === 0)
})

lab.test('a job runs on both nodes', async t => {
  await deployStable(lab,
    { name: 'who', replicas: 2, maxReplicasPerNode: 1, networks: [{ network: 'pods' }], command: WHOAMI }, 80)
  vip = await untilBalanced(lab, 'who', 'pods', 2)
  hostsBefore = await hosts()
  await nomad.runJob(JOB)
  const running = await nomad.until('two allocations run', async () => {
    const all = (await nomad.api<Allocation[]>('job/shop/allocations')).filter(one => one.ClientStatus === 'running')
    return all.length === 2 && all
  })
  allocations = await Promise.all(running.map(({ ID }) => nomad.api<Allocation>(`allocation/${ID}`)))
  t.same(allocations.map(({ NodeName }) => NodeName).toSorted(), lab.nodes)
  for (const allocation of allocations) {
    t.match(addressIn(allocation), /^10\.244\./)
    await until('the allocation listens', async () => await inside(allocation, 'ss', '-Hltn', 'sport = :80') !== '')
  }
  await untilEqual(lab)
})

lab.test('allocations reach each other, and see each other\'s addresses', async t => {
  for (const allocation of allocations) {
    const page = await fetchFrom(allocation, addressIn(otherThan(allocation)))
    t.match(page, `IP: ${addressIn(otherThan(allocation))}\n`)
    t.match(page, `RemoteAddr: ${addressIn(allocation)}:`)
  }
})

lab.test('Nomad gets the resolver from the plugin, and allocations resolve and reach a tapmesh service', async t => {
  for (const allocation of allocations) {
    t.same(allocation.NetworkStatus.DNS?.Servers, ['127.0.0.11'])
    t.equal(await inside(allocation, 'dig', '+short', '+time=60', '@127.0.0.11', 'who'), `${vip}\n`)
    t.match(await fetchFrom(allocation, vip), `RemoteAddr: ${addressIn(allocation)}:`)
  }
})

lab.test('health checks pass, at the address of the allocation and at that of the host', async t => {
  for (const allocation of allocations) {
    t.match(await registration('direct', allocation), { Address: addressIn(allocation), Port: 80 })
    t.match(await registration('mapped', allocation), { Address: addressOf(allocation.NodeName) })
    await untilSame(t, `the checks on ${allocation.NodeName}`, async () => {
      const checks = await nomad.api<Record<string, { Service: string; Status: string }>>(
        `client/allocation/${allocation.ID}/checks`)
      return Object.values(checks).map(({ Service, Status }) => `${Service} ${Status}`).toSorted()
    }, ['direct success', 'mapped success'])
  }
})

lab.test('static and dynamic ports respond to a client, and to allocations', async t => {
  for (const allocation of allocations) {
    for (const port of [STATIC_PORT, (await registration('mapped', allocation)).Port]) {
      const address = `${addressOf(allocation.NodeName)}:${port}`
      const page = `IP: ${addressIn(allocation)}\n`
      t.match(await curl(lab, 'client', `http://${address}/`), page, `${address} from the client`)
      for (const from of allocations) t.match(await fetchFrom(from, address), page, `${address} from ${from.NodeName}`)
    }
  }
})

lab.test('tapmesh ps shows the job, the group and the allocation', async t => {
  for (const { ID, NodeName } of allocations) {
    t.equal(await lab.tapmesh(NodeName, 'ps', '--filter', `label=com.hashicorp.nomad.alloc_id=${ID}`,
      '--format', '{{.Names}}'), `shop_web_${ID.slice(0, 8)}`)
  }
})

lab.test('a stopped job leaves nothing', async t => {
  await nomad.api('job/shop?purge=true', '--request', 'DELETE')
  await nomad.until('the allocations have no tasks', async () =>
    (await hosts()).flat().every(line => !line.startsWith('shop_web_')))
  await untilSame(t, 'the hosts', hosts, hostsBefore)
  for (const allocation of allocations) {
    const mention = new RegExp(`\\b${addressIn(allocation).replaceAll('.', '\\.')}\\b`)
    await untilSame(t, `rules and endpoints with ${addressIn(allocation)}`, async () => [
      ...(await lab.sh(allocation.NodeName, 'iptables-save; nft list ruleset')).split('\n'),
      JSON.stringify(await lab.client(otherThan(allocation).NodeName).network('pods')),
    ].filter(line => mention.test(line)), [])
  }
})

lab.test('the guide uninstalls the plugin', async t => {
  await lab.client('node1').removeService('who')
  await runPage(t, lab, { path: GUIDE, from: 'Uninstall the plugin', retried: /^tapmesh network rm / })
})
