// The browser's copy of the view, kept current while the web UI is open.
import { useEffect, useState } from 'preact/hooks'
import { type News, withChanges } from '../changes.ts'
import { emptyView, type Sample, SAMPLES_MAX, type View } from '../model.ts'
import { ask, eventsOf, Refused } from './stream.ts'

export type Told = Readonly<{
  view: View
  samples: readonly Sample[]
  /** "asks": no response yet; "token": a token is required, or it is wrong. */
  state: 'asks' | 'live' | 'lost' | 'token'
  why: string
}>

const NOTHING: Told = { view: emptyView(), samples: [], state: 'asks', why: '' }
const AGAIN_MS = 1000
const AGAIN_MS_MAX = 10_000

/** @param token '' if there is none */
export function useTold(token: string): Told {
  const [told, setTold] = useState(NOTHING)
  useEffect(() => {
    const gone = new AbortController()
    void listen(token, gone.signal, setTold)
    return () => gone.abort()
  }, [token])
  return told
}

async function listen(token: string, signal: AbortSignal, set: (change: (told: Told) => Told) => void,
): Promise<void> {
  let againMs = AGAIN_MS
  while (!signal.aborted) {
    try {
      const answer = await ask('events', token, signal)
      againMs = AGAIN_MS
      let isFirst = true
      for await (const news of eventsOf<News>(answer)) {
        const isNew = isFirst
        isFirst = false
        set(told => heard(isNew ? { ...NOTHING, state: 'live' } : told, news))
      }
      throw new Error('')
    } catch (error) {
      if (signal.aborted) return
      if (error instanceof Refused && error.status === 401) {
        return set(told => ({ ...told, state: 'token', why: token === '' ? '' : error.message }))
      }
      set(told => ({ ...told, state: told.state === 'asks' ? 'asks' : 'lost',
        why: error instanceof Refused ? error.message : '' }))
    }
    await new Promise(resolve => setTimeout(resolve, againMs))
    againMs = Math.min(AGAIN_MS_MAX, againMs * 2)
  }
}

function heard(told: Told, { changes, sample }: News): Told {
  return {
    state: 'live', why: '',
    view: changes === null ? told.view : withChanges(told.view, changes),
    samples: sample === null ? told.samples : [...told.samples, sample].slice(-SAMPLES_MAX),
  }
}
