import test from 'ava'
import { cli, lab } from './cli.test-kit.ts'
import { withoutDockerWords } from './docker-words.ts'
import { makeWholeProgram } from './program.ts'

const rows: [docker: string, tapmesh: string][] = [
  ['container ls -a', 'ps -a'],
  ['container list', 'ps'],
  ['container ps -q', 'ps -q'],
  ['container exec -it web sh', 'exec -it web sh'],
  ['container rm -f web', 'rm -f web'],
  ['swarm init --advertise-addr eth1', 'init --advertise-addr eth1'],
  ['swarm join-token -q worker', 'join-token -q worker'],
  ['--socket /run/a.sock swarm leave', '--socket /run/a.sock leave'],
  ['--socket=/run/a.sock container ls', '--socket=/run/a.sock ps'],
  ['version', '--version'],
  ['exec web container ls', 'exec web container ls'],
  ['--socket container ps', '--socket container ps'],
  ['service ls', 'service ls'],
  ['service list -q', 'service ls -q'],
  ['network remove list', 'network rm list'],
  ['stack up -c a.yml shop', 'stack deploy -c a.yml shop'],
  ['system info', 'info'],
  ['logs list', 'logs list'],
  ['container constructor', 'constructor'],
  ['container', 'container'],
  ['--help', '--help'],
  ['', ''],
]
for (const [docker, tapmesh] of rows) {
  test(`docker ${docker}`, t => {
    t.is(withoutDockerWords(docker.split(' ')).join(' '), tapmesh)
  })
}

test("Docker's container commands are accepted as typed", async t => {
  const { run } = await lab(t)
  const [listed, inspected, unknown, alone] = await Promise.all([
    run('container', 'ls', '--format', '{{.Names}}'),
    run('container', 'inspect', '-f', '{{.name}}', 'web'),
    run('container', 'list-all'), run('container')])
  t.is(listed.stdout, 'web\n')
  t.is(inspected.stdout, 'web\n')
  t.is(unknown.code, 2)
  t.regex(unknown.stderr, /unknown command 'list-all'/)
  t.is(alone.code, 2)
  t.regex(alone.stderr, /unknown command 'container'/)
})

const misplaced: [words: string, line: RegExp][] = [
  ['service update --env A=1 web', /: --env is only valid for service create; use --env-add or --env-rm; see /],
  ['service update -e A=1 web', /use --env-add/],
  ['service update web --publish 81:80', /use --publish-add/],
  ['service update --name other web', /the name of a service cannot be changed; .*service create --name/],
  ['run --ip 10.0.1.9 sleep 9', /use --network NETWORK,ip=ADDRESS/],
  ['run --ip6=fd00::9 sleep 9', /use --network NETWORK,ip6=ADDRESS/],
  ['events', /unsupported command 'events': run `tapmesh cluster watch`/],
  ['system events', /tapmesh cluster watch/],
  ['build -t app .', /^tapmesh: unsupported command 'build': tapmesh does not build .*; see 'tapmesh --help'$/m],
  ['compose -f a.yml up -d', /unsupported command 'compose': run `tapmesh stack deploy -c .* with the Docker API/],
  ['stack deploy compose.yml shop', /: specify a Compose file with -c: `tapmesh stack deploy -c compose.yml shop`/],
  ['stack deploy compose.yml', /`tapmesh stack deploy -c compose.yml STACK`/],
  ['stack config a.yml b.yaml', /`tapmesh stack config -c a.yml -c b.yaml`/],
  ['stack deploy -c a.yml b.yml shop', /unexpected "b.yml"; each Compose file needs its own -c/],
  ['stack deploy -c a.yml shop more', /too many arguments: unexpected "more"; see /],
  ['stack deploy -f a.yml shop', /with -c or --compose-file, not with -f/],
  ['container start web', /unsupported command 'start': tasks cannot be restarted/],
  ['run -d -p 8080:80 sleep 9', /only services can publish ports; use `tapmesh service create -p 8080:80 -- COMMAND/],
]
for (const [words, line] of misplaced) {
  test(`a misplaced command or option gets a hint: ${words}`, async t => {
    const { code, stderr } = await cli(words.split(' '), { TAPMESH_SOCKET: '/none' })
    t.is(code, 2)
    t.regex(stderr, line)
  })
}

test('service update accepts each option of service create, or suggests an alternative', async t => {
  const { commands } = await makeWholeProgram()
  const [create, update] = ['create', 'update'].map(name => commands.find(one => one.name() === 'service')!
    .commands.find(one => one.name() === name)!)
  const known = update!.options.map(({ long }) => long)
  t.deepEqual(create!.options.map(({ long }) => long).filter(long => !known.includes(long)), [])
})
