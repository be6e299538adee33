// The Debian package's postrm and needrestart configuration, without building the package.
import { mkdtempSync, readdirSync, rmdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { lacking } from '../harness/needs.ts'

const PACKAGING = join(import.meta.dirname, '../../packaging')
const TIMEOUT_MS = 60_000
const skip = lacking({ tools: ['unshare', 'chroot', 'perl'] })

/** Evaluates the file as needrestart does, and prints the units that it exempts. */
const EXEMPT = `my %nrconf = (override_rc => { qr(^dbus) => 0 });
my $file = shift;
eval do { local (@ARGV, $/) = $file; <> };
die $@ if $@;
for my $unit (@ARGV) {
  print "$unit\\n" if grep { $unit =~ /$_/ && !$nrconf{override_rc}{$_} } keys %{$nrconf{override_rc}};
}`

t.test('needrestart leaves out the unit of the tasks, and keeps its own exemptions', { skip }, async t => {
  const units = ['dbus.service', ...readdirSync(`${PACKAGING}/systemd`)]
  const { stderr, stdout } = await exec(['perl', '-e', EXEMPT, `${PACKAGING}/deb/needrestart.conf`, ...units],
    TIMEOUT_MS)
  t.equal(stdout + stderr, 'dbus.service\ntapmesh-tasks.service\n')
})

/** Runs $3 in a root directory in memory, which has only the host's /usr, read-only, and the files of a node. */
const IN_ROOT = `mount -t tmpfs root "$1"
cd "$1"
mkdir -p usr proc dev etc/tapmesh run/tapmesh var/cache/tapmesh var/lib/tapmesh/volumes/plain srv stubs
mount -o bind,ro /usr usr
mount -t proc proc proc
ln -s usr/bin usr/lib usr/lib64 .
cp "$2" postrm
touch dev/null etc/tapmesh/tapmesh.yaml srv/data
for name in cluster.db .hidden ..hidden volumes/plain/file; do touch "var/lib/tapmesh/$name"; done
ln -s /srv var/lib/tapmesh/link
ln -s /bin/true stubs/deb-systemd-helper
exec chroot . env PATH=/stubs:/usr/bin sh -ec "$3"`

/** @returns the files that are left, the directories named tapmesh, and the messages */
async function purgeAfter(setup: string, ...variables: string[]) {
  const root = mkdtempSync(join(tmpdir(), 'tapmesh-purge-'))
  const script = `${setup}
    sh /postrm remove
    sh /postrm purge
    find /etc /run /srv /var -type f -print0 -o -name tapmesh -print0`
  const { code, stderr, stdout } = await exec(['env', ...variables, 'unshare', '--mount', '--pid', '--fork', 'sh',
    '-ec', IN_ROOT, 'sh', root,
    `${PACKAGING}/deb/postrm`, script], TIMEOUT_MS).finally(() => rmdirSync(root))
  return { code, stderr, left: stdout.split('\0').slice(0, -1).sort() }
}

const kept = (point: string): string => `tapmesh: not deleting ${point}: a file system is mounted there\n`
const BIND = 'mkdir -p "$POINT"; mount --bind /srv "$POINT"'
const OTHER_DEVICE = 'mkdir -p "$POINT"; mount -t tmpfs disk "$POINT"; touch "$POINT/data"'

t.test('a purge deletes all state, and follows no symbolic link', { skip }, async t => {
  t.same(await purgeAfter(''), { code: 0, stderr: '', left: ['/srv/data'] })
})

t.test('a mounted file system keeps its files, and everything around it is deleted', { skip }, async t => {
  for (const [directory, path] of [
    ['/var/lib/tapmesh', 'volumes/db/_data'], ['/var/lib/tapmesh', 'volumes/plain2/_data/.a 1\t[b]*\\c\n'],
    ['/run/tapmesh', 'volume-mounts/db'], ['/etc/tapmesh', 'certificates'],
  ]) {
    const point = `${directory}/${path}`
    for (const setup of [BIND, OTHER_DEVICE]) {
      t.same(await purgeAfter(setup, `POINT=${point}`),
        { code: 0, stderr: kept(point), left: ['/srv/data', directory, `${point}/data`].sort() }, JSON.stringify(point))
    }
  }
})

t.test('a mount is also found behind a symbolic link to /var/lib', { skip }, async t => {
  const point = '/var/moved/tapmesh/volumes/db'
  t.same(await purgeAfter(`mv /var/lib /var/moved; ln -s moved /var/lib; ${BIND}`, `POINT=${point}`),
    { code: 0, stderr: kept(point), left: ['/srv/data', '/var/moved/tapmesh', `${point}/data`] })
})

t.test('a state directory that is a mount point is emptied', { skip }, async t => {
  for (const setup of [OTHER_DEVICE, 'mount --bind "$POINT" "$POINT"']) {
    t.same(await purgeAfter(setup, 'POINT=/var/lib/tapmesh'), { code: 0, stderr: '',
      left: ['/srv/data', '/var/lib/tapmesh'] })
  }
})

t.test('the mounts of images end, but not a disk that holds the images', { skip }, async t => {
  const point = '/var/lib/tapmesh/images/store/overlay'
  // As podman does, with the store's private mount and the root directory of an image.
  const image = `cd "$POINT"; mkdir -p a/diff b/diff b/merged; touch a/diff/file
    mount -t overlay -o lowerdir=a/diff:b/diff overlay b/merged; cd /`
  t.same(await purgeAfter(`mkdir -p "$POINT"; mount --bind "$POINT" "$POINT"; ${image}`, `POINT=${point}`),
    { code: 0, stderr: '', left: ['/srv/data'] })
  t.same(await purgeAfter(`${OTHER_DEVICE}; ${image}`,
    `POINT=${point}`), { code: 0, stderr: kept(point),
    left: ['/srv/data', '/var/lib/tapmesh', `${point}/a/diff/file`, `${point}/data`] })
})
