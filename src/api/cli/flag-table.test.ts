import test from 'ava'
import { Command } from 'commander'
import { taskRun } from '../schema/schema.ts'
import { serviceCreate, serviceUpdate } from '../schema/service.ts'
import type { Verb } from '../options/option.ts'
import { OPTIONS } from '../options/table.ts'
import { addFlags } from './flag-table.ts'

function requestOf(verb: Verb, words: string) {
  const command = new Command().exitOverride()
  const request = addFlags(command, verb)
  command.parse(words.split(' ').filter(Boolean), { from: 'user' })
  return request()
}

const requests: [verb: Verb, words: string, request: object][] = [
  ['update', '', {}],
  ['run', '--memory 7m --limit-memory 7m --cpus 1 --stop-timeout 2',
    { resources: { limitMemoryOctets: 7 << 20, limitNanoCpus: 1e9 }, stopGraceMs: 2000 }],
  ['create', '--tmpfs /a --mount target=/b -w /c -w /d -l a=b',
    { mounts: [{ type: 'volume', target: '/b' }, { type: 'tmpfs', target: '/a' }], workdir: '/d', labels: { a: 'b' } }],
  ['update', '--restart-max-attempts 0 --read-only=false --env-add A=1 --env-rm B --publish-rm 53/udp',
    { restart: { maxAttempts: null }, readOnly: false, envAdd: ['A=1'], envRemove: ['B'],
      portsRemove: [{ target: 53, protocol: 'udp' }] }],
  ['run', '--init --host a:10.0.0.1 --add-host b:10.0.0.2 --group-add adm --sysctl net.a=1 --cap-drop ALL',
    { init: true, hosts: ['a:10.0.0.1', 'b:10.0.0.2'], groups: ['adm'], sysctls: { 'net.a': '1' }, capDrop: ['ALL'] }],
  ['create', '--restart-window 2m --replicas-max-per-node 1 --placement-pref spread=node.labels.a --dns-search a',
    { restartWindowMs: 120_000, maxReplicasPerNode: 1, placementPrefs: ['spread=node.labels.a'], dnsSearch: ['a'] }],
  ['update', '--init=false --stop-signal= --group-add adm --host-rm a --container-label-add a=b --cap-add KILL',
    { init: false, stopSignal: null, groupsAdd: ['adm'], hostsRemove: ['a'], containerLabelsAdd: { a: 'b' },
      capAdd: ['KILL'] }],
]
for (const [verb, words, request] of requests) {
  test(`${verb} ${words}`, t => t.deepEqual(requestOf(verb, words), request))
}

const refused: [verb: Verb, words: string, message: RegExp][] = [
  ['run', '--memory 7m --limit-memory 8m', /--memory and --limit-memory set the same limit/],
  ['run', '--replicas 2', /--replicas is only valid for services/],
  ['run', '--restart-window 1s', /only valid for services/],
  ['update', '--ulimit core=0', /use --ulimit-add or --ulimit-rm/],
]
for (const [verb, words, message] of refused) {
  test(`refused: ${verb} ${words}`, t => void t.throws(() => requestOf(verb, words), { code: 'TM_USAGE', message }))
}

test('the help of --host-add does not promise to replace an entry', t => {
  const command = new Command()
  addFlags(command, 'update')
  t.regex(command.options.find(({ long }) => long === '--host-add')!.description, /^add an entry.*--host-rm/)
})

test('every option sets a field of the request of its commands', t => {
  const schemas = { run: taskRun, create: serviceCreate, update: serviceUpdate }
  for (const { edit, field, only = Object.keys(schemas) } of OPTIONS.flatMap(({ flags }) => flags)) {
    for (const verb of only) {
      const fields = verb === 'update' && edit ? [edit.addField ?? `${field}Add`, `${field}Remove`] : [field]
      for (const one of fields) t.true(one.split('.')[0]! in schemas[verb].shape, `${verb} ${one}`)
    }
  }
})
