// What clients do with each project of servers/, and what they must get.
import { generateKeyPairSync } from 'node:crypto'
import { CLIENT, INET, NODE1, NODE2 } from './traffic.ts'

/** A Bash script that is repeated until it succeeds with the expected output, whose lines are joined with "; ". */
export type Step = Readonly<{
  run: string
  prints: string | RegExp
  /** A service with a container on node1. By default, the script runs on the LAN host `client`. */
  inside?: string
}>
export type ServerCase = Readonly<{ title: string; isStack?: boolean; steps: readonly Step[] }>

function wireGuardKeys(): [privateKey: string, publicKey: string] {
  const { d, x } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' })
  const base64 = (key: string) => Buffer.from(key, 'base64url').toString('base64')
  return [base64(d!), base64(x!)]
}

const NODE3 = '192.168.56.13'
const [SERVER_PRIVATE_KEY, SERVER_PUBLIC_KEY] = wireGuardKeys()
const [CLIENT_PRIVATE_KEY, CLIENT_PUBLIC_KEY] = wireGuardKeys()
/** For the projects' files. */
export const VARIABLES = { NODE1, NODE2, NODE3, SERVER_PRIVATE_KEY, CLIENT_PUBLIC_KEY }

const CURL = 'curl --silent --show-error --max-time 10'
const DIG = `dig +tries=1 +time=3 @${NODE1}`
const SIPP = `sipp -nostdin -i ${CLIENT}`
const SENTINEL = 'redis-cli -p 26379 sentinel'

/** Each key is the name of a file. */
export const CASES: Readonly<Record<string, ServerCase>> = {
  'nginx': {
    title: 'nginx serves on the address of its hostname',
    steps: [{ run: `${CURL} ${NODE1}:3000`, prints: `hello ${CLIENT}` }],
  },
  'wireguard': {
    title: 'WireGuard routes a client to the internet and to a neighbor',
    steps: [{
      run: `wireguard-go --foreground wg0 &>/dev/null & trap "kill $!; wait" EXIT
        until wg show wg0 &>/dev/null; do sleep 0.1; done
        wg set wg0 private-key <(echo ${CLIENT_PRIVATE_KEY}) \
          peer ${SERVER_PUBLIC_KEY} endpoint ${NODE1}:51820 allowed-ips 0.0.0.0/0
        ip address add 10.13.13.2/24 dev wg0; ip link set wg0 up
        ip route add ${INET} dev wg0; ip route add 172.29.8.0/24 dev wg0
        ping -c 1 -w 10 ${INET} | grep -o 'bytes from [0-9.]*'; ${CURL} 172.29.8.100`,
      prints: `bytes from ${INET}; page`,
    }],
  },
  'dnsmasq': {
    title: 'dnsmasq answers on eth0',
    steps: [{ run: `${DIG} +short ads.test; ${DIG} +short +tcp ads.test`, prints: '192.0.2.1; 192.0.2.1' }],
  },
  'coturn': {
    title: 'coturn relays between two of its clients',
    steps: [{
      run: `turnutils_uclient -y -c -n 20 -u user -w password ${NODE1} | grep -o 'tot_send_msgs=.*' | tail -n 2`,
      prints: /tot_send_msgs=([1-9]\d*), tot_recv_msgs=\1\b/,
    }],
  },
  'redis-cluster': {
    title: 'Redis Cluster forms through published ports, and redirects a client',
    steps: [
      { run: `for port in 700{1,2,3}; do redis-cli -h ${NODE1} -p $port ping; done`, prints: 'PONG; PONG; PONG' },
      { run: `redis-cli --cluster create ${NODE1}:700{1,2,3} --cluster-yes`, prints: /All 16384 slots covered/ },
      // The slots of these keys are on three nodes.
      { run: `for key in a b c; do redis-cli -c -h ${NODE1} -p 7001 set $key 1; done`, prints: 'OK; OK; OK' },
    ],
  },
  'redis-sentinel': {
    title: 'Redis Sentinel finds a replica on another node, and promotes it',
    isStack: true,
    steps: [
      { inside: 'sentinel', run: 'redis-cli -h master set key value', prints: 'OK' },
      { inside: 'sentinel', run: 'redis-cli -h replica get key', prints: 'value' },
      { inside: 'sentinel', run: `${SENTINEL} failover main`, prints: 'OK' },
      {
        inside: 'sentinel',
        run: `address=$(${SENTINEL} get-master-addr-by-name main | head -n 1)
          [[ $address == $(dig +short replica) ]]; redis-cli -h $address append key s`,
        prints: '6',
      },
    ],
  },
  'etcd': {
    title: 'etcd forms a cluster on an overlay, and announces host-mode ports',
    isStack: true,
    steps: [
      { run: `etcdctl --endpoints ${NODE1}:2379 endpoint health --cluster 2>&1 | grep -c 'is healthy'`, prints: '3' },
      {
        run: `etcdctl --endpoints ${NODE2}:2379 put key value; etcdctl --endpoints ${NODE3}:2379 get key`,
        prints: 'OK; key; value',
      },
    ],
  },
  'nats': {
    title: 'NATS forms a full mesh, and announces only addresses that a client reaches',
    steps: [
      {
        inside: 'seed',
        run: `greeting() { timeout 3 bash -c "head -n 1 </dev/tcp/\${1/://}"; }
          for url in $(greeting third:4222 | grep -oE '[0-9.]+:4222'); do greeting $url | cut -c 1-4; done`,
        prints: 'INFO; INFO; INFO',
      },
      {
        inside: 'seed',
        run: `exec 3<>/dev/tcp/second/4222 4<>/dev/tcp/third/4222; printf 'SUB news 1\\r\\n' >&3
          while printf 'PUB news 5\\r\\nhello\\r\\n' >&4; do sleep 0.1; done &>/dev/null & trap 'kill $!' EXIT
          timeout 5 grep -m 1 -o ^hello <&3`,
        prints: 'hello',
      },
    ],
  },
  'vsftpd': {
    title: 'vsftpd sends a file in passive and in active mode',
    steps: [
      { run: `${CURL} --disable-epsv --no-ftp-skip-pasv-ip ftp://${NODE1}/index.html`, prints: 'page' },
      { run: `${CURL} --ftp-port ${CLIENT} ftp://${NODE1}/index.html`, prints: 'page' },
    ],
  },
  'tftpd': {
    title: 'tftpd sends a file from a second port',
    isStack: true,
    steps: [{ run: `${CURL} tftp://${NODE1}/index.html`, prints: 'page' }],
  },
  'samba': {
    title: 'Samba serves a client of the LAN',
    steps: [{ run: `smbclient -s /dev/null -N -E //${NODE1}/public -c 'get index.html -'`, prints: 'page' }],
  },
  'unbound': {
    title: 'Unbound answers only its forwarder',
    steps: [
      { run: `${DIG} +short nas.example`, prints: '192.0.2.2' },
      { run: `${DIG} -p 5335 nas.example | grep -o 'status: [A-Z]*'`, prints: 'status: REFUSED' },
    ],
  },
  'rsyslog': {
    title: 'rsyslog records the address of a device',
    isStack: true,
    steps: ['tcp', 'udp'].flatMap(protocol => [
      { run: `echo '<134>test: message' >/dev/${protocol}/${NODE1}/514`, prints: '' },
      { inside: 'syslog', run: `grep -m 1 im${protocol} /tmp/sources`, prints: `im${protocol} ${CLIENT}` },
    ]),
  },
  'kamailio': {
    title: 'Kamailio registers a phone, and relays a call to it',
    steps: [
      {
        run: `sipsak -v --usrloc-mode --expires 600 --hostname ${CLIENT} --contact sip:phone@${CLIENT}:5070 \
          --sip-uri sip:phone@${NODE1}`,
        prints: /All usrloc tests completed successful/,
      },
      {
        run: `${SIPP} -sn uas -p 5070 &>/dev/null & trap "kill -KILL $!" EXIT
          ${SIPP} -sn uac -p 5071 -mp 6100 -m 1 -s phone ${NODE1} | grep 'Successful call' | tail -n 1`,
        prints: /\| 1$/,
      },
    ],
  },
  'iperf3': {
    title: 'iperf3 measures TCP and UDP in both directions',
    steps: ['', '--reverse', '--udp', '--udp --reverse'].map(options => ({
      run: `iperf3 --client ${NODE1} --time 1 --bitrate 2M --format k ${options} | grep receiver`,
      prints: / [1-9]\d* Kbits\/sec/,
    })),
  },
}
