// Polls the flows while the web UI is visible. Each request renews their collection, which otherwise ends by itself.
import { useEffect, useState } from 'preact/hooks'
import type { MapFlows } from '../../map.ts'
import { ask } from '../stream.ts'

export type Polled = MapFlows & Readonly<{
  /** How many responses had flows; -1 before the first response. */
  rounds: number
  error: string
}>

/** Other views need the flows only for the problems in the header. */
const MAP_POLL_MS = 1500, OTHER_POLL_MS = 5000

export function useFlows(token: string, isConnected: boolean, isMapShown: boolean): Polled {
  const [polled, setPolled] = useState<Polled>({ flows: [], notes: [], omitted: 0, rounds: -1, error: '' })
  const [isHidden, setHidden] = useState(document.hidden)
  useEffect(() => {
    const update = (): void => setHidden(document.hidden)
    document.addEventListener('visibilitychange', update)
    return () => document.removeEventListener('visibilitychange', update)
  }, [])
  useEffect(() => {
    const stopped = new AbortController()
    const poll = async (): Promise<void> => {
      while (!stopped.signal.aborted) {
        try {
          const now = await (await ask('flows', token, stopped.signal, {})).json() as MapFlows
          setPolled(({ rounds }) => ({ ...now, error: '', rounds: Math.max(0, rounds) + Math.sign(now.flows.length) }))
        } catch (error) {
          if (stopped.signal.aborted) return
          setPolled(old => ({ ...old, error: (error as Error).message }))
        }
        await new Promise(resolve => setTimeout(resolve, isMapShown ? MAP_POLL_MS : OTHER_POLL_MS))
      }
    }
    if (isConnected && !isHidden) void poll()
    return () => stopped.abort()
  }, [token, isConnected, isHidden, isMapShown])
  return polled
}
