// What the probes conclude from the errors that nft prints on small kernels.
import { ROOT, useLab } from '../harness/lab.ts'
import { NFT, refusingNft } from '../daemon/hiding.ts'

const lab = useLab({ nodes: 1, daemons: false })

const PROBE = `import { primeThreadPool } from '${ROOT}/src/kernel/namespace/netns.ts'
import { probeModules } from '${ROOT}/src/kernel/module-probes.ts'
await primeThreadPool()
console.log(JSON.stringify(await probeModules()))`

/** Returns the modules that are missing only while nft refuses these commands, and the failure. */
async function probe(refused: string, message?: string): Promise<{ missing: string[]; failure: string | null }> {
  const run = async () => JSON.parse(await lab.out('node1', process.execPath, '--input-type=module', '-e', PROBE))
  const usual = await run()
  await lab.out('node1', 'mount', '--bind', await refusingNft(lab, 'node1', refused, message), NFT)
  const { failure, missing } = await run().finally(() => lab.out('node1', 'umount', NFT))
  return { failure, missing: missing.filter((id: string) => !usual.missing.includes(id)) }
}

lab.test('a kernel with nfnetlink but without nf_tables', async t => {
  t.same(await probe('"table"', 'netlink: Error: cache initialization failed: Invalid argument'),
    { missing: ['nftables'], failure: null })
})

lab.test('a kernel without the families ip6 and inet still has nftables and NAT', async t => {
  const { failure, missing } = await probe('"family":"(ip6|inet)"')
  t.equal(failure, null)
  t.same(missing.filter(id => !['fib6', 'fibInet', 'dup6'].includes(id)), [])
})

lab.test('another error is no result', async t => {
  const { failure, missing } = await probe('"table"', 'netlink: Error: cache initialization failed: Resource busy')
  t.match(failure, /Resource busy/)
  t.same(missing, [])
})
