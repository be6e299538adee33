// scripts/setup on machines that lack something: what it installs, what it reports, and that it leaves nothing behind.
import t from 'tap'
import type { Test } from 'tap'
import { lacking } from '../harness/needs.ts'
import { onScratchMachine } from './scratch-machine.ts'

const skip = lacking({ tools: ['ip', 'setpriv'] })
const withApt = { skip: lacking({ tools: ['apt-get', 'dpkg-deb'] }) }
const withNpm = { skip: lacking({ files: ['/usr/bin/npm'] }) && lacking({ files: ['/usr/local/bin/npm'] }) }

/** After `prepare`, each command prints one line on stderr, fails, and leaves nothing. */
async function checkRefusal(t: Test, prepare: string, commands: readonly string[], message: RegExp): Promise<void> {
  for (const command of commands) {
    const { code, stdout, stderr } = await onScratchMachine(`${prepare}
      if ${command} >/dev/null; then echo 'it succeeded'; fi; leftovers`)
    t.match(stderr, message, command)
    t.same({ code, stdout, lines: stderr.trim().split('\n').length }, { code: 0, stdout: '', lines: 1 }, stderr)
  }
}

const COMMANDS = ['scripts/setup', 'scripts/demo', 'scripts/lab up']

t.test('without root: one message, and nothing is left', { skip }, t =>
  checkRefusal(t, '', COMMANDS.map(command => `setpriv --reuid=65534 ${command}`), /root.*sudo/))

t.test('without permission to create namespaces: one message, and nothing is left', { skip }, async t => {
  for (const capability of ['sys_admin', 'net_admin']) {
    await checkRefusal(t, '', COMMANDS.map(command => `setpriv --bounding-set=-${capability} ${command}`),
      /no permission to create network namespaces; .*--privileged/)
  }
})

t.test('without a usable /dev/net/tun: one message, and nothing is left', { skip }, t =>
  checkRefusal(t, 'mount -t tmpfs -o nodev none /dev/net',
    COMMANDS.map(command => `{ ${command} || test -e /dev/net/tun; }`), /\/dev\/net\/tun is missing.*modprobe tun/))

t.test('a missing /dev/net/tun is created', { skip }, async t => {
  t.match(await onScratchMachine('mount -t tmpfs none /dev/net; scripts/setup --demo; test -c /dev/net/tun'),
    { code: 0, stdout: 'enabled /dev/net/tun' })
})

t.test('--no-tun needs no root if everything is installed', { skip }, async t => {
  t.match(await onScratchMachine('setpriv --reuid=65534 scripts/setup --no-tun'), { code: 0, stdout: /^setup: ready/ })
})

t.test('--demo keeps the development packages', { skip }, async t => {
  t.match(await onScratchMachine('scripts/setup --demo; test -d node_modules/tap'),
    { code: 0, stdout: /^setup: ready/ })
})

t.test('another distribution: missing programs are listed, and without any it continues', { skip }, async t => {
  await checkRefusal(t, 'uninstall apt-get; uninstall tcpdump; uninstall nft', ['scripts/demo'],
    /^setup: missing: nft tcpdump; install them with/)
  t.match(await onScratchMachine('uninstall apt-get; uninstall serf; scripts/setup --full'),
    { code: 0, stdout: /note: missing: .*serf.*skipped\n(.*\n)*setup: ready/ })
})

t.test('Fedora and Arch: the message has their package names', { skip }, async t => {
  const prepare = 'for name in apt-get dig busybox tini-static; do uninstall $name; done; ln -s true /usr/bin/'
  await checkRefusal(t, `${prepare}dnf`, ['scripts/setup'], /"sudo dnf install bind-utils busybox tini-static"/)
  await checkRefusal(t, `${prepare}pacman`, ['scripts/setup'], /-S --needed bind busybox", install tini from the AUR/)
})

const useSource = (source: string) => `
  rm -rf /etc/apt/sources.list.d /etc/apt/apt.conf.d /var/lib/apt/lists/*; mkdir /etc/apt/apt.conf.d
  echo 'Acquire::Retries "0";' >/etc/apt/apt.conf.d/retries
  echo "deb [trusted=yes] ${source} ./" >/etc/apt/sources.list`

t.test('without a network for apt: one message, and nothing is left', withApt, t =>
  checkRefusal(t, `uninstall tcpdump; ${useSource('http://127.0.0.1:9/')}`, ['scripts/demo'],
    /^setup: apt cannot download packages \(.*127\.0\.0\.1.*\); check the network/))

t.test('without a network for npm: one message, and node_modules stays as it was', withNpm, async t => {
  const prepare = `export npm_config_registry=http://127.0.0.1:9/ npm_config_fetch_retries=0
    mkdir "$scratch/archive"; cp -r scripts package.json package-lock.json .npmrc "$scratch/archive"
    cd "$scratch/archive"`
  const message = /^setup: npm cannot reach its registry \(ECONNREFUSED\); check the network/
  await checkRefusal(t, prepare, ['{ scripts/demo || test -e node_modules; }'], message)
  await checkRefusal(t, `${prepare}; mkdir -p node_modules/old`, ['{ scripts/demo || ! test -d node_modules/old; }'],
    message)
})

/** A local repository whose "tcpdump" enables a service, starts it if the policy allows, and then runs `more`. */
const servicePackage = (more = '') => `
  uninstall tcpdump
  mkdir -p "$scratch"/{repository,package/DEBIAN,package/usr/bin} /etc/systemd/system/multi-user.target.wants /etc/rc2.d
  ( cd "$scratch"
    install /bin/true package/usr/bin/tcpdump
    printf '%s\\n' 'Package: tcpdump' 'Version: 999' 'Architecture: all' 'Maintainer: test' 'Description: test' \\
      >package/DEBIAN/control
    printf '%s\\n' '#!/bin/sh' 'ln -s /lib/systemd/system/sample.service /etc/systemd/system/multi-user.target.wants' \\
      'ln -s ../init.d/sample /etc/rc2.d/S01sample' '${more}' \\
      '/usr/sbin/policy-rc.d sample start; echo "policy: $?" >/run/answer' >package/DEBIAN/postinst
    chmod 755 package/DEBIAN/postinst
    dpkg-deb --build package repository/p.deb >/dev/null
    for name in tcpdump dpkg; do
      sed "s/tcpdump/$name/" package/DEBIAN/control
      printf 'Filename: ./p.deb\\nSize: %s\\nSHA256: %.64s\\n\\n' \\
        "$(stat -c %s repository/p.deb)" "$(sha256sum repository/p.deb)"
    done >repository/Packages )
  ${useSource('copy:$scratch/repository')}
  ln -s /lib/systemd/system/own.service /etc/systemd/system/multi-user.target.wants
  rm -f /usr/sbin/policy-rc.d
  report() {
    cat /run/answer; cat /usr/sbin/policy-rc.d 2>/dev/null || echo 'no policy'
    find /etc/systemd/system /etc/rc2.d -name '*sample*' -printf '%f\\n' -o -name own.service -printf '%f\\n'
    leftovers
  }`
const OWN_POLICY = 'echo "exit 0" >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d'
const WAIT_IN_POSTINST = 'touch /run/configuring; until test -e /run/continue; do sleep 0.1; done'
const START_AND_WAIT = `scripts/setup --demo >&2 &
  until test -e /run/configuring; do kill -0 $!; sleep 0.1; done`

t.test('an installed service is neither started nor enabled', withApt, async t => {
  t.match(await onScratchMachine(`${servicePackage()}; scripts/setup --demo >&2; report`),
    { code: 0, stdout: /^policy: 101\nno policy\nown.service\nK01sample\n$/, stderr: 'not enabled at boot: sample' })
})

t.test('an interrupted setup lets dpkg finish and restores the policy of the machine', withApt, async t => {
  t.match(await onScratchMachine(`${servicePackage(WAIT_IN_POSTINST)}; ${OWN_POLICY}; ${START_AND_WAIT}
    kill $!; touch /run/continue; wait $! || echo "exit code $?"; report`),
  { code: 0, stdout: /^exit code 143\npolicy: 101\nexit 0\nown.service\nK01sample\n$/ })
})

t.test('after SIGKILL the next setup restores the policy of the machine', withApt, async t => {
  t.match(await onScratchMachine(`${servicePackage(WAIT_IN_POSTINST)}; ${OWN_POLICY}; ${START_AND_WAIT}
    kill -KILL $!; wait $! || true; touch /run/continue
    while pgrep -x apt-get >/dev/null; do sleep 0.1; done
    scripts/setup --demo >&2; cat /usr/sbin/policy-rc.d*`), { code: 0, stdout: /^exit 0\n$/ })
})

t.test('a distribution without netavark or a docker CLI is set up', withApt, async t => {
  t.match(await onScratchMachine(`${servicePackage()}; uninstall docker
    rm -rf /usr/lib{,exec}/podman/netavark node_modules/.docker-cli; scripts/setup; leftovers`),
  { code: 0, stdout: /installing tcpdump \([^]*note: the lab has no docker CLI .*\nsetup: ready.*\n$/ })
})

t.test('--full notes a package that the distribution lacks, and succeeds', withApt, async t => {
  t.match(await onScratchMachine(`${servicePackage()}; uninstall serf; scripts/setup --full`),
    { code: 0, stdout: /note: this distribution has no package .*serf.*skipped\n(.*\n)*setup: ready/ })
})
