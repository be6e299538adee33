// What the process of a task sees: its identity, environment, files, mounts, privileges and interfaces.
import { BOX, FULL } from '../images.ts'
import type { Side } from '../side.ts'

const CREATE = 'create -d --constraint node.hostname==node1'
const ENVIRONMENT = 'tr "\\0" "\\n" </proc/1/environ | grep -v -e ^SHLVL -e ^PWD | sort'
const status = (field: string) => `grep ^${field}: /proc/1/status`
const writes = (path: string) => `touch ${path} && echo writable`

const SERVICES = {
  plain: BOX,
  image: `--env REPLACED=service --env UNSET --env EMPTY= ${FULL}`,
  custom: `--network first --network second --hostname '{{.Service.Name}}-{{.Task.Slot}}' --user 1234:99 --group 77 \
    --workdir /tmp --env 'WHERE={{.Node.Hostname}} {{.Task.Name}}' --host db.test:192.0.2.7 --dns-search corp.test \
    --dns-option timeout:1 --sysctl net.core.somaxconn=777 --ulimit nofile=2000:3000 --read-only \
    --mount type=tmpfs,target=/scratch,tmpfs-size=1m,tmpfs-mode=1777 ${BOX} sleep 1d`,
  files: `--secret token --secret source=other,target=private,uid=1000,gid=1001,mode=0400 \
    --config source=settings,target=/etc/app/settings --config template --env NAME=value \
    --mount source=seeded,target=/data --mount source=unseeded,target=/www,volume-nocopy \
    --mount source=seeded,target=/again,readonly --mount type=bind,source=/usr/share,target=/share,readonly \
    --cap-add NET_ADMIN --cap-drop CHOWN --tty ${BOX} sleep 1d`,
  powerless: `--cap-drop ALL --network closed ${BOX}`,
}

async function defaults(side: Side): Promise<void> {
  await side.probe('$(task plain)', {
    'user': 'id',
    'environment': ENVIRONMENT,
    'hostname': 'hostname; cat /etc/hostname',
    'own address without a network':
      '[ "$(hostname -i)" = "$(ip -o -4 a s eth0 | grep -o "inet [0-9.]*" | cut -c6-)" ]; echo $?',
    'first process': 'tr "\\0" " " </proc/1/cmdline; readlink /proc/1/cwd',
    'stdin': 'readlink /proc/1/fd/0',
    'umask': status('Umask'),
    'mode of /': 'stat -c "%a %u %g" /',
    'modes of generated files': 'stat -c "%n %a" /etc/hosts /etc/hostname /etc/resolv.conf /dev/shm /tmp',
    'capabilities': status('CapEff'),
    'seccomp and new privileges': `${status('Seccomp')}; ${status('NoNewPrivs')}`,
    'user namespace': 'unshare -U true && echo allowed',
    'blocked signals': status('SigBlk'),
    'soft limit of open files': 'awk \'/open files/ { print $4 == $5 ? "the hard limit" : $4 }\' /proc/1/limits',
    'devices': 'ls /dev | grep -vx core | xargs',
    'size of /dev/shm': 'df -k /dev/shm | awk "NR == 2 { print \\$2 }"',
    'marker file': 'ls /.dockerenv',
    'kernel settings are read-only': 'echo 1 >/proc/sys/net/ipv4/ip_forward',
    'mounting is refused': 'mount -t tmpfs x /tmp',
    'hosts file is writable': writes('/etc/hosts'),
    'localhost': 'grep -w localhost /etc/hosts',
    'unprivileged ports and ping': 'cd /proc/sys/net/ipv4; cat ip_unprivileged_port_start ping_group_range',
    'interfaces without a network': 'ls /sys/class/net | grep -e eth -e lo',
    'egress': 'ping -c 1 -W 20 198.51.100.8 | grep -c "bytes from"',
  })
  await side.probe('$(task image)', {
    'user of the image': 'id',
    'environment over that of the image': ENVIRONMENT,
    'entrypoint and command of the image': 'tr "\\0" " " </proc/1/cmdline',
    'working directory of the image': 'pwd',
    'anonymous volume of the image': 'grep -c " /data " /proc/mounts; stat -c "%a %u" /data; cat /data/file',
  })
}

async function options(side: Side): Promise<void> {
  await side.probe('$(task custom)', {
    'numeric user and groups': 'id -u; id -g; id -G | xargs -n 1 | sort; echo $HOME',
    'capabilities of another user': status('CapEff'),
    'template in the hostname': 'hostname',
    'template in a variable': 'echo $WHERE',
    'working directory': 'pwd',
    'extra host': 'grep db.test /etc/hosts',
    'resolver': 'grep -v ^# /etc/resolv.conf | xargs -n 1 | sort | xargs',
    'sysctl': 'cat /proc/sys/net/core/somaxconn',
    'ulimit': 'grep "open files" /proc/1/limits',
    'read-only root': writes('/tmp/x'),
    'tmpfs': `${writes('/scratch/x')}; df -k /scratch | awk "NR == 2 { print \\$2 }"; stat -c %a /scratch`,
    'options of a tmpfs': 'grep " /scratch " /proc/mounts | grep -oE "noexec|nosuid|nodev"',
    'interfaces with two networks': 'ls /sys/class/net | grep -c eth',
    'MTU of an overlay': 'cat /sys/class/net/$(ip -o -4 a | awk "/ 10.30.0/ { print \\$2 }")/mtu',
    'state of an overlay interface': 'cat /sys/class/net/$(ip -o -4 a | awk "/ 10.30.0/ { print \\$2 }")/operstate',
    'the default route is not on an overlay': 'ip route | grep ^default | grep -vc " 10\\."',
  })
  await side.probe('$(task files)', {
    'secret': 'cat /run/secrets/token; stat -c "%a %u %g" /run/secrets/token',
    'owner and mode of a secret': 'stat -c "%a %u %g" /run/secrets/private',
    'a secret is read-only': 'echo x >/run/secrets/token',
    'new file beside the secrets': writes('/run/secrets/derived'),
    'config': 'cat /etc/app/settings; stat -c "%a %u %g" /etc/app/settings',
    'a config is read-only': 'echo x >/etc/app/settings',
    'template in a config': 'cat /template',
    'a new volume has the files of the image': 'cat /data/file; stat -c "%a %u %g" /data /data/file',
    'volume-nocopy': 'ls /www | wc -l',
    'read-only volume': `cat /again/file; ${writes('/again/x')}`,
    'read-only bind mount': 'grep " /share " /proc/mounts | grep -o " r[ow]"',
    'added capability': 'ip link set dev lo mtu 2000 && echo allowed',
    'dropped capability': 'chown 1 /tmp',
    'terminal': 'readlink /proc/1/fd/1; tr "\\0" "\\n" </proc/1/environ | grep ^TERM',
  })
  await side.probe('$(task powerless)', {
    'no capabilities': status('CapBnd'),
    'root without capabilities writes to /': writes('/app.pid'),
    'no egress from an internal network': 'ip route | grep -c ^default; ping -c 1 -W 1 198.51.100.8 >/dev/null',
  })
}

/** Only a stack file or the API can set these. */
async function stackOptions(side: Side): Promise<void> {
  const service = { image: BOX, deploy: { restart_policy: { condition: 'none' } } }
  const services = {
    stdin: { ...service, stdin_open: true, command: ['sh', '-c', 'timeout 2 cat; echo $$?; sleep 1d'] },
  }
  await side.sh(`echo '${JSON.stringify({ version: '3.8', services })}' | deploy keys`)
  await side.becomes('stdin_open without a terminal', () => side.sh('docker service logs --raw keys_stdin 2>/dev/null'),
    /\d/)
  await side.sh('docker stack rm keys')
  await side.untilGone('keys_stdin')
}

export async function scenario(side: Side): Promise<void> {
  await side.sh(`docker network create -d overlay --subnet 10.30.0.0/24 first; docker network create -d overlay second
    docker network create -d overlay --internal closed
    echo hidden | docker secret create token -; echo more | docker secret create other -
    echo shown | docker config create settings -
    echo '{{ env "NAME" }} {{ secret "token" }}' | docker config create --template-driver golang template -
    ${Object.entries(SERVICES).map(([name, options]) => `${CREATE} --name ${name} ${options}`).join('\n')}`)
  for (const name of Object.keys(SERVICES)) await side.reach(name, () => side.states(name), '1 running')
  await Promise.all([defaults(side), options(side), stackOptions(side)])
  await side.remove(...Object.keys(SERVICES))
  await side.sh(`docker network rm first second closed; docker secret rm token other; docker config rm settings template
    docker volume rm seeded unseeded`)
}
