import test from 'ava'
import { parsePgbench, parseRedis, parseWrk } from './parsers.ts'

const wrk = ({ p99 = '4.96ms', total = '10161 requests in 1.00s, 8.24MB read', errors = '' } = {}) => `
  Thread Stats   Avg      Stdev     Max   +/- Stdev
    Latency   612.00us    1.01ms   9.10ms   89.99%
  Latency Distribution
     90%    1.75ms
     99%  ${p99}
  ${total}
${errors}Requests/sec:  10158.13
Transfer/sec:      8.23MB
`

const REDIS = `"test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms","p99_latency_ms"
"GET","18814.68","1.502","0.208","1.111","4.807","6.639"
`

const pgbench = (failed = 0) => `number of transactions actually processed: 200
number of failed transactions: ${failed} (0.000%)
tps = 199.5 (without initial connection time)
`
const LOG = Array.from({ length: 200 }, (_, index) => `0 ${index} ${(200 - index) * 10} 0 1798637000 1\n`).join('')

test('wrk: the rate, and p99 in each unit', t => {
  t.deepEqual(parseWrk(wrk(), 600), { requests: 10_161, perSecond: 10_158.13, p99Ms: 4.96 })
  t.is(parseWrk(wrk({ p99: '500.00us' }), 600).p99Ms, 0.5)
  t.is(parseWrk(wrk({ p99: '1.25s ' }), 600).p99Ms, 1250)
})

test('wrk: errors, error statuses and responses without the file fail the sample', t => {
  for (const line of ['Socket errors: connect 0, read 1, write 0, timeout 0', 'Non-2xx or 3xx responses: 3']) {
    t.throws(() => parseWrk(wrk({ errors: `  ${line}\n` }), 600), { message: `wrk: ${line}` })
  }
  t.throws(() => parseWrk(wrk({ total: '1024 requests in 1.00s, 370.00KB read' }), 600), { message: /have 370 bytes/ })
  t.throws(() => parseWrk(wrk({ total: '0 requests in 1.00s, 0.00B read' }), 600), { message: /no rate/ })
})

test('wrk: a total that was rounded down is accepted', t => {
  t.is(parseWrk(wrk({ total: '10760 requests in 1.00s, 1.00GB read' }), 100_000).requests, 10_760)
})

test('redis-benchmark: columns are found by name, and output without latencies is refused', t => {
  t.deepEqual(parseRedis(REDIS, 20_000), { requests: 20_000, perSecond: 18_814.68, p99Ms: 6.639 })
  t.throws(() => parseRedis('"GET","18814.68"\n', 1), { message: /no latency/ })
})

test('pgbench: p99 comes from the log, and a failed transaction fails the sample', t => {
  t.deepEqual(parsePgbench(pgbench(), LOG), { requests: 200, perSecond: 199.5, p99Ms: 1.98 })
  t.throws(() => parsePgbench(pgbench(2), LOG), { message: /failed transactions: 2/ })
  t.throws(() => parsePgbench(pgbench(), ''), { message: /no latency/ })
})
