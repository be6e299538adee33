// Runs in a guest that lacks the modules of one entry of absent-modules.ts. A lab needs veth and NAT itself, so the guest
// is the node here, and a namespace on a macvlan is both the client and the internet.
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { MODULES } from '../../src/base/requirements.ts'
import { checkAbsent, Features } from '../daemon/features.ts'
import { OWN_TREE, ROOT } from '../harness/lab.ts'
import { REAL_MODULES } from './absent-modules.ts'

const TIMEOUT_MS = 300_000
const NOT_NETWORKING = ['volume', 'secret', 'init', 'images', 'capture'] as const

const [id, absent] = Object.entries(REAL_MODULES)
  .find(([one]) => MODULES[one].modules.join(' ') === process.env['ABSENT_MODULES'])!
const path = `PATH=${OWN_TREE}/bin:${ROOT}/node_modules/.docker-cli:${process.env['PATH']}`
const features = new Features((host, script) =>
  exec(['env', '-u', 'NODE_OPTIONS', path, ...host === 'client' ? ['ip', 'netns', 'exec', host] : [], 'bash', '-c',
    script], TIMEOUT_MS)
)

t.test(`without ${MODULES[id].modules.join(', ')}`, async t => {
  await features.sh(`hostname node1
    ip link add name lan up type dummy
    ip netns add client
    ip link add link lan name eth1 up type macvlan mode bridge
    ip link add link lan name eth0 netns client type macvlan mode bridge
    ip -n client link set dev eth0 up
    for address in 192.168.56.1/24 198.51.100.8/32; do ip -n client address add $address dev eth0; done
    for address in fd00:56::1/64 2001:db8:100::8/128; do ip -n client address add $address dev eth0 nodad; done
    ip address add 192.168.56.11/24 dev eth1
    ip address add fd00:56::11/64 dev eth1 nodad
    ip route add default via 192.168.56.1
    ip route add default via fd00:56::1
    mkdir -p /etc/tapmesh
    echo 'underlay: {address: 192.168.56.11}' >/etc/tapmesh/tapmesh.yaml
    echo 'nameserver 192.168.56.1' >/run/resolv.conf; cp --remove-destination /run/resolv.conf /etc/resolv.conf
    # The root file system is an overlay, which cannot hold the layers of containers.
    mkdir -p /var/lib/tapmesh; mount -t tmpfs -o mode=700 state /var/lib/tapmesh
    setsid tapmesh daemon >"\${TEST_LOGS:-/tmp}/${id}.log" 2>&1 &
    await test -S /run/tapmesh/docker.sock
    tapmesh init
    ${ROOT}/scripts/lab.d/stand-ins`)
  await features.prepare()
  await checkAbsent(t, features, { ...absent, stopped: [...absent.stopped ?? [], ...NOT_NETWORKING] })
})
