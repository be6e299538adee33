// A chain that blocks both address families gives one finding.
import test from 'ava'
import { filteredOut } from '../../firewall/filters.ts'
import { nftTable } from '../../firewall/firewall-nft.ts'
import { needsOf } from '../../firewall/needs.ts'
import type { DoctorParts, Finding } from '../check.ts'
import { firewall } from './firewall.ts'

test('the fix for a published port appears once for IPv4 and IPv6', async t => {
  const table = nftTable([
    {
      chain: { family: 'inet', table: 'filter', name: 'forward', type: 'filter', hook: 'forward', prio: 0,
        policy: 'drop' },
    },
  ])
  const needs = ([4, 6] as const).flatMap(family =>
    needsOf({ family, uplinks: ['eth1'], wayOut: null, underlay: null,
      published: [{ protocol: 'tcp', published: 8080 }] })
  )
  const obstacles = filteredOut(table.bases.map(base => ({ table, base, syntax: 'nft', name: 'inet filter' })), needs)
  t.is(obstacles.length, 2)
  const parts = { config: { node: { name: 'node1' } }, status: { obstacles } } as DoctorParts
  const findings = await firewall.run(parts, new AbortController().signal) as Finding[]
  t.is(findings.length, 1)
  t.regex(findings[0]!.text, /over IPv6$/)
  t.is(findings[0]!.mend.match(/tcp dport 8080 accept/g)?.length, 1)
})
