// Service discovery, as a task sees it: which names resolve, to what, and when.
import { BOX } from '../images.ts'
import type { Side } from '../side.ts'

/** The client has the host's /usr. */
const DIG = '/usr/bin/dig +tries=1 +time=20'
const count = (name: string) => `${DIG} +short ${name} | wc -l`
const rcode = (name: string) => `${DIG} ${name} | grep -o 'status: [A-Z]*'`

const SERVICES = {
  client: `--network front --constraint node.hostname==node1 --mount type=bind,source=/usr,target=/usr,readonly ${BOX}`,
  web: `--network name=front,alias=www --replicas 2 --constraint node.role==worker ${BOX}`,
  direct: `--network front --endpoint-mode dnsrr --replicas 2 ${BOX}`,
  named: `--network front --hostname custom ${BOX}`,
  hidden: `--network back ${BOX}`,
  stopped: `--network front --replicas 0 ${BOX}`,
  // It has a published port and does not listen yet, like an application that boots slowly.
  slow: `--network front -p 8084:80 ${BOX} sleep 1d`,
  starting: `--network front --health-cmd false --health-start-period 1h --health-interval 1h ${BOX}`,
}

export async function scenario(side: Side): Promise<void> {
  const inClient = (script: string) => side.sh(`docker exec -i $(task client) sh <<'END'\n${script}\nEND`)
  await side.sh(`docker network create -d overlay --attachable --subnet 10.40.0.0/24 front
    docker network create -d overlay back
    ${Object.entries(SERVICES).map(([name, options]) => `create -d --name ${name} ${options}`).join('\n')}
    on node2 docker run -d --name single --network front --network-alias nick --ip 10.40.0.200 ${BOX}`)
  for (const name of ['client', 'hidden']) await side.reach(name, () => side.states(name), '1 running')
  await side.becomes('tasks of a service', () => inClient(count('tasks.web')), '2')
  await side.becomes('dnsrr', () => inClient(count('direct')), '2')
  await side.becomes('container on another node', () => inClient(`${DIG} +short single`), '10.40.0.200')
  await side.reach('the name of a task', () => inClient(count('tasks.named')), '1')
  await side.reach('the slow task', () => side.states('slow'), /^1 (running|starting)$/)
  // tapmesh stops waiting for the port after 60 s, so a name that waited for it would come too late here.
  await side.prints('a service that does not listen yet', `for _ in {1..40}; do
    docker exec $(task client) ${DIG} +short slow | grep -q . && echo resolves && break; sleep 0.5; done`)

  const vip = (await side.get('services/web')).Endpoint.VirtualIPs[0].Addr.split('/')[0]
  const [task] = await side.running('web')
  const address = task!.NetworksAttachments![0]!.Addresses[0]!.split('/')[0]
  const is = (name: string, expected: string) => `${DIG} +short ${name} | sed 's/^${expected}$/as inspected/'`
  await side.probe('$(task client)', {
    'the name is the VIP': is('web', vip),
    'alias': is('www', vip),
    'name with the network': is('web.front', vip),
    'name in upper case': is('WEB', vip),
    'over TCP': is('+tcp web', vip),
    'name of a task': is(`web.1.${task!.ID}`, address!),
    'tasks of an alias': count('tasks.www'),
    'the VIP is no task': `${DIG} +short tasks.web | grep -cx ${vip}; true`,
    'hostname of a task': count('custom'),
    'own hostname': count('$(hostname)'),
    'alias of a container': `${DIG} +short nick`,
    'TTL': `${DIG} +noall +answer web | awk '{ print $2 }'`,
    'AAAA of an IPv4 service': `${rcode('web AAAA')}; ${count('web AAAA')}`,
    'MX of a service': `${rcode('web MX')}; ${count('web MX')}`,
    'PTR of a task': `${DIG} +short -x ${address}`,
    'PTR of a task with a hostname': `${DIG} +short -x $(${DIG} +short tasks.named)`,
    'PTR of a container': `${DIG} +short -x 10.40.0.200`,
    'service on another network': count('hidden'),
    'service with no replicas': count('stopped'),
    'tasks that are not healthy yet': count('tasks.starting'),
    'service whose tasks are not healthy yet': count('starting'),
    'tasks that do not listen yet': count('tasks.slow'),
    'unknown single-label name': rcode('nothing'),
    'unknown name with the upstream server down': rcode('nothing.test'),
    'request to a task on another node': `timeout 20 wget -qO- ${address}`,
    'request to a container on another node': 'timeout 20 wget -qO- single',
    'largest packet on the overlay': `ping -c 1 -W 20 -s 1422 ${address} | grep -c 'bytes from'`,
  })

  const before = await inClient(`${DIG} +short tasks.named`)
  await side.sh('update --force named; update --force --update-parallelism 0 web')
  const after = await side.reach('the new task', () => inClient(`${DIG} +short tasks.named`), /^[\d.]+$/)
  side.check('address of a replaced task', before === after ? 'same' : 'new')
  await side.becomes('the VIP after an update', () => inClient(is('web', vip)), 'as inspected')
  await side.sh('scale web 0 -d; docker service rm direct; update -d --network-add front hidden')
  await side.becomes('after scaling to 0', () => inClient(count('web')), '0')
  await side.becomes('after removal', () => inClient(count('direct')), '0')
  await side.becomes('after adding the network', () => inClient(count('hidden')), '1')
  await side.sh('on node2 docker rm -f single')
  await side.remove(...Object.keys(SERVICES).filter(name => name !== 'direct'))
  await side.reach('the removal', async () => (await side.run('docker network rm -f front back')).code, '0')
}
