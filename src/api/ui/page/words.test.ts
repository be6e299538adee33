// Both languages are complete, and the browser's language selects one.
import test from 'ava'
import { DROP_REASONS } from '../../../daemon/diagnostics/counters/drops.ts'
import { DROP_NAMES } from '../../../path/counters.ts'
import { TRACED } from '../cluster.test-kit.ts'
import { layoutView } from './view.test-kit.ts'
import { bitsText, microsText } from './format.ts'
import { namesOf } from './names.ts'
import { isCommonDrop, isNodeFault, languageOf, WORDS } from './words.ts'

test('each drop reason has a description', t => {
  for (const { drop } of Object.values(WORDS)) {
    for (const reason of DROP_NAMES) t.not(drop(2, reason), drop(2, '') + reason)
    t.regex(drop(2, 'of_a_newer_release'), /of_a_newer_release/)
  }
})

test('each drop reason has a remedy with the same commands in both languages', t => {
  const commandsOf = (text: string) => text.match(/`[^`]+`/g) ?? []
  for (const reason of DROP_NAMES) {
    t.is(WORDS.en.drop(2, reason), `2 frames: ${DROP_REASONS[reason].description}`)
    t.is(WORDS.en.remedy(reason), DROP_REASONS[reason].remedy)
    t.regex(WORDS.zh.remedy(reason), /\p{Script=Han}/u, reason)
    t.deepEqual(commandsOf(WORDS.zh.remedy(reason)), commandsOf(WORDS.en.remedy(reason)), reason)
  }
  for (const { remedy } of Object.values(WORDS)) t.is(remedy('of_a_newer_release'), '')
})

const languages: [asked: string[], answered: string][] = [
  [['de-DE', 'zh-CN', 'en'], 'zh'], [['en-GB', 'zh'], 'en'], [['fr'], 'en'], [['', 'zh-Hant-TW'], 'zh'], [[], 'en'],
]
for (const [asked, answered] of languages) test(`the language for ${asked}`, t => t.is(languageOf(asked), answered))

test('the path of a packet in Chinese, with names for addresses', t => {
  const names = namesOf(layoutView())
  const told = TRACED.steps.map((_, n) => WORDS.zh.step(names.factsOf(TRACED, n)))
  t.deepEqual(told, [
    'service1.1:40000 发往 service2:80', '新连接，选中 service2.1（10.10.0.1:80），经隧道发往 node2', '收到来自 node1 的数据包',
    '送达 service2.1:80', 'service2.1:80 应答', '经隧道发往 node1', '收到来自 node2 的数据包',
    '源地址改写为 10.9.0.1:80，送达 service1.1:40000',
  ])
})

test('numbers', t => {
  t.deepEqual([0, 950, 1834, 18_340, 1_834_000, 230e6, 1e9].map(bitsText),
    ['0 bit/s', '950 bit/s', '1.8 kbit/s', '18 kbit/s', '1.8 Mbit/s', '230 Mbit/s', '1 Gbit/s'])
  t.deepEqual([0, 559, 1920, 2_300_000].map(microsText), ['0 µs', '559 µs', '1.92 ms', '2.30 s'])
})

test('a crashing service is not blamed on the nodes that drop its packets', t => {
  t.deepEqual(['vip_no_backend', 'unknown_source', 'tap_full'].map(reason => isNodeFault({ reason })), [false, false, true])
})

test('a few drops from starting tasks raise no alarm, but many do', t => {
  t.true(isCommonDrop({ reason: 'unknown_source', frames: 3 }))
  t.false(isCommonDrop({ reason: 'unknown_source', frames: 300 }))
  t.true(isCommonDrop({ reason: 'no_vtep', frames: 300 }))
  t.false(isCommonDrop({ reason: 'vip_no_backend', frames: 1 }))
})
