// Requests for secrets and configs on one manager, with in-memory tables and an in-memory keeper.
import test from 'ava'
import { pino } from 'pino'
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { CONTENT_OCTETS_MAX, CONTENTS_MAX } from '../../../cluster/secrets/limits.ts'
import { contentId } from '../../../cluster/secrets/content-id.ts'
import { previousKey, serviceIdOf, TABLE_ROLLOUT, TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { firstVersion } from '../../../cluster/services/versions.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import { Secrets } from './secrets.ts'
import { directWrites } from '../../store/records/link.test-kit.ts'

const WEB = serviceIdOf('web')

function bench(isManager = true, managers = [{ id: 'n1' }]) {
  const records = new ClusterRecords()
  const write = (writes: readonly Write[]) => {
    for (const one of writes) records.apply({ ...one, hidden: false, stamp: 1n, writer: 'n1' })
  }
  const link = { records, ...directWrites(write), checkDisk: () => {}, managers: () => managers,
    checkManager: (what: string) => {
      if (!isManager) throw new ConflictError(`only managers ${what}`)
    } } as unknown as ClusterLink
  const kept = new Map<string, Uint8Array>()
  const keeper = {
    put: (kind: string, name: string, content: Uint8Array) => {
      kept.set(`${kind} ${name}`, content)
      return 'ab'.repeat(32)
    },
    digestOf: () => 'ab'.repeat(32),
    retain: (kind: string, name: string) => kept.has(`${kind} ${name}`),
    isCopied: async () => true,
    drop: (kind: string, name: string) => void kept.delete(`${kind} ${name}`),
    content: async (kind: string, name: string) => kept.get(`${kind} ${name}`)!,
  }
  const secrets = new Secrets({ state: { link }, log: pino({ level: 'silent' }), keeperOf: () => keeper,
    clock: { nowMs: () => 0, wallMs: () => Date.UTC(2026, 0) } })
  /** What the service web uses, and used before. */
  const use = (names: string[], before: string[] = [], state: string | null = null) => {
    const row = (used: string[]) => encodeRow(firstVersion(
      { ...specOf('web', 1), secrets: used.map(name => ({ name })) }, 0))
    write([{ table: TABLE_SERVICE, key: WEB, value: row(names) },
      { table: TABLE_SERVICE, key: previousKey(WEB), value: row(before) },
      { table: TABLE_ROLLOUT, key: WEB, value: state === null ? null : encodeRow(
        { generation: 2, state, slots: [], startedAt: 0, finishedAt: null, message: '' }) }])
  }
  return { keeper, kept, records, secrets, use }
}

const input = (name = 'key', content: Uint8Array = Buffer.from('horse'), labels = {}) => ({ name, content, labels })

test('the row of a secret has everything but its content', async t => {
  const { kept, records, secrets } = bench()
  const view = await secrets.create('secret', input('key', Buffer.from('horse'), { app: 'db' }))
  t.deepEqual(view, { id: contentId('secret', 'key'), name: 'key', labels: { app: 'db' }, octets: 5,
    createdAt: '2026-01-01T00:00:00.000Z', services: [] })
  t.like(records.contents.secret.get(view.id), { name: 'key', digest: 'ab'.repeat(32), octets: 5 })
  t.deepEqual(secrets.list('secret'), [view])
  t.deepEqual(secrets.list('config'), [])
  await secrets.remove('secret', view.id.slice(0, 6))
  t.deepEqual([kept.size, secrets.list('secret')], [0, []])
})

test('a config is shown with its content', async t => {
  const { secrets } = bench()
  await secrets.create('config', input())
  t.is((await secrets.config('key')).data, Buffer.from('horse').toString('base64'))
})

const refused: [name: string, input: ReturnType<typeof input>, error: typeof UsageError, message: RegExp][] = [
  ['a name with a slash', input('a/b'), UsageError, /invalid secret name/],
  ['nothing', input('key', Buffer.alloc(0)), UsageError, /is empty/],
  ['an octet too much', input('key', Buffer.alloc(CONTENT_OCTETS_MAX.secret + 1)), LimitError,
    /512001 bytes \(maximum 512000/],
  ['long labels', input('key', Buffer.from('a'), { a: 'b'.repeat(4096) }), LimitError, /shorten its labels/],
  ['a name that is taken', input('taken'), ConflictError, /secret "taken" already exists/],
]
for (const [name, one, instanceOf, message] of refused) {
  test(`refused: ${name}`, async t => {
    const { kept, secrets } = bench()
    await secrets.create('secret', input('taken'))
    await t.throwsAsync(secrets.create('secret', one), { instanceOf, message })
    t.is(kept.size, 1)
  })
}

test('the maximum size is accepted, and the number is limited', async t => {
  const { secrets } = bench()
  await secrets.create('secret', input('key', Buffer.alloc(CONTENT_OCTETS_MAX.secret)))
  for (let n = 1; n < CONTENTS_MAX; n += 1) await secrets.create('secret', input(`s${n}`))
  await t.throwsAsync(secrets.create('secret', input('more')), { instanceOf: LimitError })
  await secrets.create('config', input('more'))
})

test('a secret that a service uses, or may roll back to, cannot be removed', async t => {
  const { secrets, use } = bench()
  await secrets.create('secret', input('old'))
  await secrets.create('secret', input('new'))
  use(['old'])
  await t.throwsAsync(secrets.remove('secret', 'old'), { instanceOf: ConflictError,
    message: /"old" is in use by service web; .*service update --secret-rm old web/ })
  use(['new'], ['old'], 'updating')
  await t.throwsAsync(secrets.remove('secret', 'old'), { message: /in use by service web/ })
  use(['new'], ['old'], 'completed')
  await secrets.remove('secret', 'old')
  await t.throwsAsync(secrets.remove('secret', 'old'), { instanceOf: NotFoundError })
})

test('on a worker nothing is changed, nor any content shown', async t => {
  const { secrets } = bench(false)
  await t.throwsAsync(secrets.create('secret', input()), { message: /only managers create secrets/ })
  await t.throwsAsync(secrets.remove('config', 'key'), { message: /only managers remove configs/ })
  await t.throwsAsync(secrets.config('key'), { message: /only managers read/ })
})

test('create succeeds although the secret is removed while it waits for a copy', async t => {
  const { keeper, secrets } = bench(true, [{ id: 'n1' }, { id: 'n2' }])
  keeper.isCopied = () => Promise.resolve().then(() => secrets.remove('secret', 'key')).then(() => true)
  t.like(await secrets.create('secret', input()), { name: 'key', octets: 5 })
  t.deepEqual(secrets.list('secret'), [])
})
