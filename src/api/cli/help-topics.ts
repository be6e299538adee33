// The syntax of option values, as help sections for `run` and `service create`.
import type { Command } from 'commander'
import { addHelpSection } from './help.ts'

const TOPICS = {
  'Image or program': `
The first argument is an image if it has a tag, digest or registry, or if no
program of that name is installed. After "--" it is always a host program;
--image always selects an image. Options override the image's entrypoint,
command, environment, user, working directory and health check. They must come
first: everything after the image or program is passed to it. To pass options
that tapmesh also has without a warning, specify --image IMAGE -- ARG... or
-- PROGRAM ARG...`,

  'Published ports': `
8080:80            forward port 8080 on every node to port 80 of a task
80                 assign a published port from 30000 to 32767
8080:80/udp        UDP instead of TCP
8000-8002:80-82    a range of ports
127.0.0.1:8080:80  only on this address, on the nodes that have it
[::1]:8080:80      the same with an IPv6 address
0.0.0.0:8080:80    only for IPv4 clients; [::]:8080:80 only for IPv6 clients
host,8080:80       only on nodes that run a task, bypassing the routing mesh

The long form takes published, target, protocol, mode (ingress or host),
host_ip, family (ipv4, ipv6 or both) and source, as in
published=8080,target=80,source=preserve. Tasks see the client's address with
source=preserve or in host mode; otherwise they see the node's address in the
ingress network. IPv6 clients also appear as that IPv4 address, unless the
port has source=preserve and the service is on a dual-stack network.

allow=CIDR accepts only those clients, and can be repeated, as in
published=8080,target=80,allow=192.0.2.0/24,allow=2001:db8::/32. Packets from
other addresses are dropped, including the node's own. --publish-add replaces
the list; to remove it, use --publish-rm and --publish-add together.

A service that an older release published accepts only IPv4 clients until you
use --publish-add published=8080,target=80,family=both.`,

  'Jobs': `
A replicated job runs --replicas tasks, and a global job one on each eligible
node, including nodes that join later. A task that exits with code 0 is
complete and does not run again. A failed task follows the --restart-*
options, where "any" means "on-failure". Every update, scale, rollback or
stack deploy stops the running tasks and runs the whole job again, so
--update-* and --rollback-* options are refused. Without -d, the command waits
until the job has ended, and exits with 1 if a task has failed and will not be
restarted.

Tasks run at least once: one that is interrupted by a drain, or whose node is
unreachable before it reports completion, starts again elsewhere. With
--on-partition continue, each side of a network partition runs the unfinished
tasks, with its own --max-concurrent.`,

  'Constraints': `
ATTRIBUTE==VALUE or ATTRIBUTE!=VALUE. The attributes are node.hostname,
node.id, node.role, node.platform.os, node.platform.arch (as \`uname -m\`
prints it) and node.labels.KEY (or engine.labels.KEY). Only KEY is
case-sensitive. A missing label counts as empty.`,

  'Load balancing schedulers': `
rr      round robin
wrr     weighted round robin, by --lb-weight
lc      fewest connections from this node, relative to the weight
sh      hash of the client address
maglev  consistent hash of addresses and ports; all nodes choose the same task

With --lb-nearest, each node applies the scheduler to its nearest ready tasks.`,

  'Mounts': `
--mount takes one CSV record. Quote a field that contains a comma:
'type=bind,"source=/a,b",target=/c'.

type              volume (default), bind or tmpfs
source, src       volume name (omit for an anonymous volume), or an existing
                  path on the node for a bind mount
target, dst       path in the task; also spelled destination
readonly, ro      mount read-only
bind-propagation  private, rprivate, slave or rslave
volume-label      KEY=VALUE label for a new volume
volume-nocopy     do not populate a new volume from the target directory
volume-opt        KEY=VALUE driver option: see "tapmesh volume create --help"
tmpfs-size        size, such as 64m
tmpfs-mode        octal mode, such as 1777

--tmpfs takes size=, mode=, ro and exec, as in /run:size=64m,mode=755. A tmpfs
is mounted noexec unless you specify exec.`,

  'Secrets and configs': `
NAME, or source=NAME[,target=PATH][,uid=N][,gid=N][,mode=0400]. The default
target is /run/secrets/NAME for a secret and /NAME for a config, with owner
0:0 and mode 0444. Use a secret instead of --env for passwords: root on any
node can read the environment of a service.`,

  'Placeholders': `
--hostname, --env and the sources, targets, labels and driver options of
mounts are Go templates, as are secrets and configs that are created with
--template-driver golang.

Fields     .Service.ID, .Service.Name, .Service.Labels, .Task.ID, .Task.Name,
           .Task.Slot, .Node.ID, .Node.Hostname, .Node.Platform.OS and
           .Node.Platform.Architecture, as in {{.Task.Slot}}
Actions    if, else, range, with and variables
Functions  and, or, not, eq, ne, lt, le, gt, ge, index, slice, len, print,
           printf, println, urlquery and join SEPARATOR VALUE...

Secrets and configs can also call env "NAME", secret "TARGET" and
config "TARGET", which read what the task is given.`,

  'Units': `
Durations: 500ms, 10s, 1m30s, 2h. Sizes: 512m, 2g (k, m, g and t are powers
of 1024).`,
} as const

export function addHelpTopics(command: Command, ...topics: (keyof typeof TOPICS)[]): void {
  for (const topic of topics) addHelpSection(command, topic, TOPICS[topic])
}
