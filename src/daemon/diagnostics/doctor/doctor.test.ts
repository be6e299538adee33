// Doctor checks run concurrently, and none keeps the others from being reported.
import test from 'ava'
import { pino } from 'pino'
import { RpcError } from '../../../cluster/rpc/error.ts'
import type { Check, CheckResult, DoctorParts } from './check.ts'
import { examineOther, runChecks } from './doctor.ts'

const parts = { config: { node: { name: 'node1' } }, log: pino({ enabled: false }) } as unknown as DoctorParts

function check(name: string, run: (signal: AbortSignal) => Promise<CheckResult>): Check {
  return { name, about: name, run: (_, signal) => run(signal) }
}

test('a check that hangs, fails or does not apply is reported as not tested, with the reason', async t => {
  const finding = { check: 'b', node: 'node1', text: 'it is broken', mend: 'fix it', severity: 'error' } as const
  let isTold = false
  const checks = await runChecks([
    check('a', signal => new Promise(() => signal.addEventListener('abort', () => (isTold = true)))),
    check('b', async () => [finding]),
    check('c', () => { throw new Error('no nft') }),
    check('d', async () => ({ notTested: 'it is alone' })),
    check('e', async () => []),
  ], parts, new AbortController().signal, 20)
  t.deepEqual(checks.map(one => [one.name, one.findings, one.notTested.map(({ reason }) => reason)]), [
    ['a', [], ['timed out after 0.02 s']], ['b', [finding], []], ['c', [], ['no nft']],
    ['d', [], ['it is alone']], ['e', [], []],
  ])
  t.true(isTold)
})

test('a node that has reported lag and does not respond is called overloaded, instead of blaming a firewall', async t => {
  const faultOf = async (laggingPeers: string[], reason: RpcError['reason']): Promise<string> => {
    const link = { laggingPeers, rpc: { node: () => Promise.reject(new RpcError(reason, 'check the firewall')) } }
    const node = { id: 'id3', name: 'node3' }
    return JSON.stringify(await examineOther({ state: { link } } as never, node as never, new AbortController().signal))
  }
  t.regex(await faultOf(['node3'], 'no-answer'), /overloaded/)
  t.notRegex(await faultOf(['node3'], 'no-answer'), /firewall/)
  t.regex(await faultOf(['node2'], 'no-answer'), /firewall/)
  t.regex(await faultOf(['node3'], 'unreachable'), /firewall/)
})
