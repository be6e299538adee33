// From a simulated API server, through the feed, into the daemon's objects and their file.
import { EventEmitter, on } from 'node:events'
import { appendFileSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { until } from '../../../base/until.test-kit.ts'
import { KUBERNETES_LABELS_MAX, kubernetesUpdate } from '../../../cluster/policy/kubernetes.ts'
import { KubernetesSync, POD_WAIT_MS } from '../../../daemon/network/kubernetes/sync.ts'
import { KubernetesObjects } from '../../../daemon/network/policy-tables/kubernetes.ts'
import { KubernetesError, type Query } from '../http-client.ts'
import { PolicyFeed } from './feed.ts'
import { metadataOf, podOf, policyOf, taskLabels } from './objects.test-kit.ts'
import type { ApiObject } from './objects.ts'

const PAGE = 100

/** A change of `lists` alone is one that the watches miss. */
class ApiServer extends EventEmitter {
  readonly lists: Record<string, ApiObject[]> = { pods: [podOf('a/old')], namespaces: [{ metadata: metadataOf('a') }],
    networkpolicies: [policyOf('a/first')] }
  readonly watchedFrom: string[] = []
  readonly listed: string[] = []
  failure: Error | null = null

  async *get(path: string, query: Query, signal: AbortSignal) {
    const resource = path.split('/').at(-1)!
    if (this.failure !== null) throw this.failure
    if (query['watch'] === undefined) {
      this.listed.push(path)
      const [all, at] = [this.lists[resource]!, Number(query['continue'] ?? 0)]
      yield { items: all.slice(at, at + PAGE),
        metadata: { resourceVersion: '1', continue: at + PAGE < all.length ? String(at + PAGE) : '' } }
      return
    }
    this.watchedFrom.push(query['resourceVersion']!)
    for await (const [type, object] of on(this, resource, { signal, close: ['end'] })) yield { type, object }
  }
}

function setUp(t: ExecutionContext) {
  const [server, clock, stop] = [new ApiServer(), new FakeClock(), new AbortController()]
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-feed-'))
  const logged: string[] = []
  const note = (_: object, message: string) => logged.push(message)
  const log = { info() {}, warn: note, error: note }
  const daemon = {} as { objects: KubernetesObjects; sync: KubernetesSync }
  const restart = () => {
    const objects = daemon.objects = new KubernetesObjects()
    daemon.sync = new KubernetesSync({ clock, log, objects, config: { paths: { state } }, async enforced() {} })
    daemon.sync.start()
  }
  restart()
  t.teardown(async () => {
    stop.abort()
    await daemon.sync.stop()
    rmSync(state, { recursive: true })
  })
  return {
    server,
    clock,
    daemon,
    logged,
    restart,
    file: join(state, 'kubernetes.journal'),
    startFeed: () =>
      new PolicyFeed({ clock, log, node: 'node1', signal: stop.signal, get: server.get.bind(server),
        client: { updateKubernetes: update => daemon.sync.update(kubernetesUpdate.parse(update)) } }),
    policies: () => [...daemon.objects.policies.keys()],
    knows: (key: string) => daemon.objects.podOf(taskLabels(key))?.labels != null,
    wait: (holds: () => boolean) =>
      until(async () => {
        await clock.advance(1000)
        return holds()
      }, String(holds)),
  }
}

test('lists of several pages take effect together, and an oversized pod blocks no other', async t => {
  const { daemon, knows, logged, policies, server, startFeed } = setUp(t)
  server.lists['networkpolicies'] = Array.from({ length: 150 }, (_, n) => policyOf(`a/p${n}`))
  server.lists['pods']!.push(podOf('a/large', { ...Array(KUBERNETES_LABELS_MAX + 1).fill('') }),
    podOf('a/host', {}, { hostNetwork: true }))
  const counts = new Set<number>()
  daemon.objects.specs.watch(() => counts.add(policies().length))
  await startFeed().check()
  t.deepEqual([...counts], [150])
  t.deepEqual(['a/old', 'a/large', 'a/host'].map(knows), [true, false, false])
  t.regex(logged.join(), /too large/)
})

test('a new pod waits for an older policy that the watch has not delivered', async t => {
  const { daemon, knows, policies, server, startFeed, wait } = setUp(t)
  await startFeed().check()
  server.lists['networkpolicies']!.push(policyOf('a/late'))
  server.emit('pods', 'ADDED', podOf('a/new'))
  await wait(() => knows('a/new'))
  t.deepEqual(policies(), ['a/first', 'a/late'])
  await daemon.sync.admit(taskLabels('a/new'))
})

test('a throttled check for a new pod is repeated after Retry-After, without a list of all policies', async t => {
  const { clock, knows, logged, server, startFeed, wait } = setUp(t)
  await startFeed().check()
  server.listed.length = 0
  server.failure = new KubernetesError('busy', { status: 429, isTransient: true, retryAfterMs: 20_000 })
  server.emit('pods', 'ADDED', podOf('a/new'))
  await wait(() => logged.length > 0)
  server.failure = null
  await wait(() => knows('a/new'))
  t.true(clock.nowMs() >= 20_000)
  t.deepEqual(server.listed, ['/apis/networking.k8s.io/v1/namespaces/a/networkpolicies'])
})

test('no pod is admitted in the middle of a large update', async t => {
  const { daemon, policies, server, startFeed, wait } = setUp(t)
  server.lists['networkpolicies'] = Array.from({ length: 100 }, (_, n) => policyOf(`ns${n}/p`))
  const counts = new Set<number>()
  daemon.objects.specs.watch(() =>
    void daemon.sync.admit(taskLabels('a/old')).then(() => counts.add(policies().length))
  )
  await startFeed().check()
  await wait(() => counts.size > 0)
  t.deepEqual([...counts], [100])
})

test('an unknown pod is refused, unless it is static or the node has no agent', async t => {
  const { clock, daemon, startFeed } = setUp(t)
  await daemon.sync.admit(taskLabels('a/new'))
  await startFeed().check()
  await Promise.all([
    t.throwsAsync(daemon.sync.admit(taskLabels('a/old', 'other')), { message: /pod a\/old are unknown/ }),
    daemon.sync.admit(taskLabels('a/static', 'f'.repeat(32))), clock.advance(POD_WAIT_MS),
  ])
})

test('a watch resumes at its bookmark, and lists again when its version has expired', async t => {
  const { logged, policies, server, startFeed, wait } = setUp(t)
  await startFeed().check()
  server.emit('networkpolicies', 'BOOKMARK', { metadata: { resourceVersion: '7' } })
  server.emit('end')
  await wait(() => server.watchedFrom.includes('7'))
  server.lists['networkpolicies'] = [policyOf('a/second')]
  server.emit('networkpolicies', 'ERROR', { code: 410, message: 'too old' })
  await wait(() => policies().includes('a/second'))
  t.deepEqual([policies(), logged], [['a/second'], []])
})

test('the objects outlast the API server and the daemon', async t => {
  const { knows, logged, policies, restart, server, startFeed, wait } = setUp(t)
  await startFeed().check()
  server.failure = new KubernetesError('connection refused')
  server.emit('end')
  await wait(() => logged.length === 3)
  restart()
  t.deepEqual([policies(), knows('a/old')], [['a/first'], true])
  server.lists['networkpolicies'] = []
  server.failure = null
  await wait(() => policies().length === 0)
  t.true(knows('a/old'))
})

test('without its first lists, the feed reports why and passes nothing on', async t => {
  const { daemon, server, startFeed } = setUp(t)
  server.failure = new KubernetesError('status 403')
  await t.throwsAsync(startFeed().check(), { message: /not loaded: status 403/ })
  t.false(daemon.objects.isActive)
})

test('the file stays bounded and survives an interrupted write; other damage isolates all pods', async t => {
  const { daemon, file, policies, restart } = setUp(t)
  for (let sequence = 0; sequence < 10; sequence++) {
    const value = { round: String(sequence), large: 'x'.repeat(200_000) }
    await daemon.sync.update({ sequence, more: false, changes: [{ kind: 'namespace', key: 'a', value }] })
  }
  t.true(statSync(file).size < 1_500_000)
  appendFileSync(file, '0123abcd[{"kind":')
  restart()
  t.deepEqual([daemon.objects.podOf(taskLabels('a/p'))?.namespaceLabels?.['round'], policies()], ['9', []])
  writeFileSync(file, readFileSync(file, 'utf8').replace('round', 'sound'))
  restart()
  t.deepEqual(policies(), ['*/*'])
  await daemon.sync.update({ sequence: 0, more: false, changes: [] })
  t.deepEqual(policies(), [])
})
