import test from 'ava'
import { makeRandom } from '../../../base/prng.ts'
import {
  LOG_FILE_BYTES_MAX, LOG_FILE_BYTES_MIN, LOG_FILES_MAX, logLimitsOf, logOptionsProblem,
} from './log-options.ts'

test("limits have Docker's units and defaults", t => {
  t.deepEqual(logLimitsOf({}), { bytesMax: undefined, filesMax: undefined })
  t.deepEqual(logLimitsOf({ logOptions: { 'max-size': '1.5 MiB' } }), { bytesMax: 1_500_000, filesMax: 1 })
  t.deepEqual(logLimitsOf({ logOptions: { 'max-file': '3' } }), { bytesMax: undefined, filesMax: 3 })
  t.deepEqual(logLimitsOf({ logDriver: 'local' }), { bytesMax: 20_000_000, filesMax: 5 })
  t.deepEqual(logLimitsOf({ logDriver: 'local', logOptions: { 'max-size': '2048' } }), { bytesMax: 2048, filesMax: 5 })
  for (const size of ['', '-1', '999', '2t', '1e6', 'm']) t.regex(logOptionsProblem({ 'max-size': size })!, /not a size/)
})

test('any text is refused, or is within the limits', t => {
  const seed = Number(process.env['SEED'] ?? Date.now() % 2 ** 32)
  t.log(`SEED=${seed}`)
  const random = makeRandom(seed)
  const letters = '00112599..kKmgtib -+e\n'
  const word = () => Array.from({ length: random() % 6 }, () => letters[random() % letters.length]).join('')
  const accepted = Array.from({ length: 20_000 }, () => ({ 'max-size': word(), 'max-file': word() }))
    .filter(options => logOptionsProblem(options) === null).map(logOptions => logLimitsOf({ logOptions }))
  t.not(accepted.length, 0)
  t.deepEqual(accepted.filter(({ bytesMax = 0, filesMax = 0 }) => !(Number.isInteger(bytesMax) && filesMax >= 1
    && filesMax <= LOG_FILES_MAX && bytesMax >= LOG_FILE_BYTES_MIN && bytesMax <= LOG_FILE_BYTES_MAX)), [])
})
