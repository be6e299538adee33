// Network policies, and the connections that they denied or would deny. Nothing is shown without a policy.
import type { DenialItem, PolicyItem, View } from '../model.ts'
import { byName, compareNames } from './format.ts'
import { Command } from './marks.tsx'
import type { Words } from './words.ts'

export function Policies({ view: { denials, policies }, words }: { view: View; words: Words }) {
  if (policies.size === 0) return null
  // Sorted by name, so that rows do not move while they are read.
  const rows = [...denials].sort(([a, one], [b, other]) =>
    Number(one.isAudited) - Number(other.isAudited) || compareNames(a, b))
  return <section class="wide policies" aria-labelledby="policies">
    <div>
      <h2 id="policies">{words.policiesTitle}</h2>
      <ul tabIndex={0}>{byName(policies).map(([name, policy]) =>
        <li key={name}><Policy name={name} policy={policy} words={words} /></li>)}</ul>
    </div>
    <div>
      <h2 id="denials">{words.denialsTitle}</h2>
      {rows.length === 0 ? <p class="soft">{words.noDenials}</p> : <div class="scrolls" tabIndex={0}>
        <table aria-labelledby="denials">
          <thead><tr>{words.denialColumns.map(name => <th key={name} scope="col">{name}</th>)}</tr></thead>
          <tbody>{rows.map(([key, denial]) => <Denial key={key} denial={denial} words={words} />)}</tbody>
        </table></div>}
      {rows.some(([, { isAudited }]) => isAudited)
        && <p>{words.suggest} <Command text="tapmesh policy suggest" words={words} /></p>}
    </div>
  </section>
}

function Policy({ name, policy, words }: { name: string; policy: PolicyItem; words: Words }) {
  const { egress, ingress, isAudit, network, services, tasks, warnings } = policy
  const rules = [...ingress === null ? [] : [words.rules('ingress', ingress)],
    ...egress === null ? [] : [words.rules('egress', egress)]]
  const selected = network !== null ? [words.wholeNetwork(network)]
    : [words.tasks(tasks ?? 0), ...services.length === 0 ? [] : [words.ofServices(services)]]
  return <>
    <b>{name}</b>{isAudit && <b class="tag warn">{words.audit}</b>}
    <p class="soft">{[...selected, ...rules].join(' · ')}</p>
    {warnings.map(text => <p key={text} class="warn">{text}</p>)}
  </>
}

function Denial({ denial, words }: { denial: DenialItem; words: Words }) {
  const { count, direction, from, isAudited, network, policies, port, to } = denial
  return <tr>
    <td class={isAudited ? 'warn' : 'bad'}>{isAudited ? words.audited : words.denied}</td>
    <td>{from || words.severalAddresses}</td>
    <td>{to || words.severalAddresses}</td>
    <td>{port}</td>
    <td>{network ?? words.egressInterface}</td>
    <td>{policies.join(', ')} <span class="soft">{words.direction[direction]}</span></td>
    <td>{count}</td>
  </tr>
}
