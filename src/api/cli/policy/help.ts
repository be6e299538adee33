// The help sections of the policy commands.
import type { Command } from 'commander'
import { addHelpSection } from '../help.ts'

const TOPICS = {
  'How policies combine': `
As in Kubernetes, a task accepts every connection until a policy selects it,
and from then on only those that a rule of any of its policies allows. Egress
is restricted separately, by --egress policies; a connection must be allowed
at both ends. Policies cover all interfaces of a task, in IPv4 and IPv6.
Replies, related ICMP errors, ARP, neighbor discovery and the embedded DNS
always pass, but the servers of --dns need an egress rule. A routed pod always
accepts its own node. Tasks on the host network cannot be selected.

A rule allows each of its peers on each of its ports. Without peers it allows
any peer, and without ports every protocol. A policy with neither has no rule
and allows nothing. An --audit policy neither drops nor allows anything.`,

  'Selectors': `
service=NAME       tasks of a service; in a stack, NAME is STACK_SERVICE
stack=NAME         tasks of a stack; 'stack=*' is every task of the cluster
label=KEY[=VALUE]  tasks with this label, or whose service has it
network=NAME       tasks on a network; as a peer, also all other senders in it
network=ingress    as a peer, the clients of ports in the routing mesh
cidr=CIDR          as a peer, an address or subnet, whether of a task or not
except=CIDR        after cidr=, a subnet to leave out
fqdn=NAME          as an egress peer, the outside addresses that the task has
                   resolved NAME to; 'fqdn=*.DOMAIN' is all names below DOMAIN
any                every task; as a peer, everything

Terms joined by commas must all hold: stack=shop,label=tier=web. Repeated
options are alternatives. Quote a term that has a comma: '"label=a=b,c"'. The
names need not exist yet. Behind a VIP, the peer is the backend task.

A standalone task on any node can have any label. As peers, service= and
stack=NAME match only the tasks of services, which only managers can create.`,

  'Ports': `
80, 80/tcp     a port of the task, not the published port
8000-8100/udp  a range
tcp, udp       all ports of a protocol
icmp           ICMP and ICMPv6
any            every protocol`,

  'Network policies': `
x-tapmesh-policy:
  closed: {targets: any}       # no rules: the stack's tasks accept nothing
  db:                          # creates the policy STACK_db
    targets: [service=db]
    audit: false
    ingress:
      - from: [service=api, label=backup]
        ports: [5432]          # without ports: every protocol
    egress:                    # without this key: egress is not restricted
      - to: [cidr=192.0.2.0/24, fqdn=api.example.com]
        ports: [443, 123/udp]

See "tapmesh policy create --help" for selectors and ports. service= and
network= take keys of the file; any other name, or /NAME, is that of the
cluster. Targets, and peers with label=, match only within the stack unless
they have service= or stack=. "stack=." is this stack and "stack=*" any.

Policies are written one by one, before the services. A later file replaces
the targets, ingress or egress of a policy as a whole. \`docker stack deploy\`
ignores this key. For a network whose tasks accept only what policies allow,
set its driver_opts to {default-deny: "true"}, which works with both commands.`,
} as const

export function addPolicyTopics(command: Command, ...topics: (keyof typeof TOPICS)[]): void {
  for (const topic of topics) addHelpSection(command, topic, TOPICS[topic])
}
