// What is wrong: what the daemon knows by itself, and what its doctor finds when that is asked for.
import { useState } from 'preact/hooks'
import type { Diagnosis } from '../../client.ts'
import { Command } from './marks.tsx'
import { ask } from './stream.ts'
import type { Words } from './words.ts'

const DOCTOR_TIMEOUT_MS = 60_000

export function Health({ token, words }: { token: string; words: Words }) {
  const [isLooking, setLooking] = useState(false)
  const [found, setFound] = useState<Diagnosis | null>(null)
  const [error, setError] = useState('')
  const look = async (): Promise<void> => {
    setLooking(true)
    setError('')
    try {
      setFound(await (await ask('doctor', token, AbortSignal.timeout(DOCTOR_TIMEOUT_MS), {})).json() as Diagnosis)
    } catch (fault) {
      setError((fault as Error).message)
    }
    setLooking(false)
  }
  return <section class="wide health" aria-labelledby="health">
    <h2 id="health">{words.doctor}</h2>
    <p><button onClick={() => void look()} disabled={isLooking}>{isLooking ? words.doctorLooks : words.doctorLook}</button>{' '}
      <span class="soft">{words.doctorAbout}</span></p>
    <div aria-live="polite">
      {error !== '' && <p class="bad" role="alert">{error}</p>}
      {found !== null && !isLooking && <Found found={found} words={words} />}
    </div>
  </section>
}

function Found({ found: { checks, nodes, notes }, words }: { found: Diagnosis; words: Words }) {
  const findings = checks.flatMap(check => check.findings)
  const tested = checks.filter(({ notTested }) => notTested.length < nodes.length)
  return <>
    {findings.length === 0 && <p class="good">{words.doctorFine(tested.length, nodes.length)}</p>}
    <ul>{findings.map(({ check, mend, node, severity, text }) => <li key={`${check} ${node} ${text}`}>
      <p><b class={severity === 'error' ? 'bad' : 'warn'}>{words.severity[severity]}</b> <b>{node}</b> {text}</p>
      {mend.split('\n').map(line => <Command key={line} text={line} words={words} />)}</li>)}</ul>
    {notes.map(note => <p key={note} class="soft">{note}</p>)}
  </>
}
