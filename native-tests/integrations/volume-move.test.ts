// A database moves to another node with its volume, as docs/how-to/move-a-volume.md describes.
import { join } from 'node:path'
import { ROOT, useLab } from '../harness/lab.ts'
import { untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

/** By scripts/setup. */
const DATABASES = join(ROOT, 'node_modules', '.databases')
const SERVER = `[ -d /var/lib/mysql/mysql ] || mariadb-install-db --no-defaults --user=mysql --datadir=/var/lib/mysql
  exec mariadbd --no-defaults --user=mysql --datadir=/var/lib/mysql --socket=/var/lib/mysql/socket --skip-networking`
const DATA = '/var/lib/tapmesh/volumes/db-data/_data'
/** The ACL grants user 1234 read access. */
const SET_ATTRIBUTES = `import os
acl = bytes.fromhex('02000000 01000700ffffffff 02000400d2040000 04000500ffffffff 10000500ffffffff 20000000ffffffff')
os.mkdir('shared')
for name in 'plain', 'special': open('shared/' + name, 'w').write(name)
os.chown('shared/special', 3000000, 3000001)
os.setxattr('shared/special', 'system.posix_acl_access', acl)
os.setxattr('shared/special', 'user.note', b'a\\0b')
os.setxattr('shared/special', 'security.capability', bytes.fromhex('0100000200040000' + '00' * 12))
os.setxattr('shared', 'system.posix_acl_default', acl)
os.chmod('shared', 0o2770)`
const SHOW_ATTRIBUTES = `import os
for path in '.', 'shared', 'shared/plain', 'shared/special':
  stat = os.stat(path)
  print(path, stat.st_uid, stat.st_gid, oct(stat.st_mode), stat.st_mtime_ns,
    [(name, os.getxattr(path, name)) for name in sorted(os.listxattr(path))])`

const lab = useLab({
  nodes: 2,
  peers: 'cluster',
  needs: { tools: ['useradd', 'python3', 'tar'], files: [DATABASES] },
})

const python = (node: string, script: string) => lab.out(node, 'env', '-C', DATA, 'python3', '-c', script)
const sql = (node: string, query: string) =>
  lab.out(node, 'mariadb', '--no-defaults', '-S', `${DATA}/socket`, '-N', '-e', query)
const untilServing = (node: string) =>
  until(`the database on ${node}`, () => sql(node, 'SELECT 1').then(() => true, () => false))

lab.test('a database keeps its rows and file attributes when its volume moves', async t => {
  for (const node of lab.nodes) {
    await lab.sh(node, `cd '${DATABASES}'; mount -t overlay -o lowerdir=usr:/usr overlay /usr
      useradd -r mysql; mkdir -p /var/lib/mysql`)
  }
  await lab.client('node1').createService({
    name: 'db',
    command: ['sh', '-c', SERVER],
    constraints: ['node.hostname==node1'],
    mounts: [{ source: 'db-data', target: '/var/lib/mysql' }],
    update: { monitorMs: 0 },
  })
  await untilServing('node1')
  await sql('node1', 'CREATE DATABASE shop; USE shop; CREATE TABLE numbers AS SELECT seq FROM seq_1_to_10000')
  await python('node1', SET_ATTRIBUTES)
  await t.rejects(lab.client('node1').exportVolume('db-data').next(), /mounted writable by task "db\.1/)

  const isInUse = async () => await lab.sh('node1', 'tapmesh ps -aq --filter volume=db-data') !== ''
  t.ok(await isInUse())
  await lab.sh('node1', 'tapmesh service scale db=0')
  await until('the task has stopped', async () => !await isInUse())
  await lab.client('node2').importVolume('db-data', lab.client('node1').exportVolume('db-data'))
  const attributes = await python('node1', SHOW_ATTRIBUTES)
  t.match(attributes, /posix_acl_default.*security\.capability.*posix_acl_access.*user\.note/s)
  t.equal(await python('node2', SHOW_ATTRIBUTES), attributes)

  await lab.sh('node1', 'tapmesh service update --constraint-rm node.hostname==node1 '
    + '--constraint-add node.hostname==node2 --replicas 1 db')
  await untilRunning(lab, 'node2', 'db', 1)
  await untilServing('node2')
  t.equal(await sql('node2', 'SELECT COUNT(*), SUM(seq) FROM shop.numbers'), '10000\t50005000\n')
  t.equal(await lab.sh('node1', 'tapmesh volume rm db-data'), 'db-data\n')
})
