// Repeats a request while a component is mounted and its tab is visible.
import { useEffect, useState } from 'preact/hooks'
import { ask } from './stream.ts'

/** After a slow response, the pause is this many times as long as the request took. */
const REST_TIMES = 3

type Polled<T> = Readonly<{ value: T | null; error: string }>

/** @param everyMs null pauses, and keeps the last value */
export function usePolled<T>(path: string, token: string, body: object, everyMs: number | null): Polled<T> {
  const [polled, setPolled] = useState<Polled<T>>({ value: null, error: '' })
  useEffect(() => {
    if (everyMs === null) return undefined
    const gone = new AbortController()
    const poll = async (): Promise<void> => {
      while (!gone.signal.aborted) {
        const startMs = performance.now()
        try {
          if (!document.hidden)
            setPolled({ value: await (await ask(path, token, gone.signal, body)).json() as T, error: '' })
        } catch (error) {
          if (!gone.signal.aborted) setPolled(({ value }) => ({ value, error: (error as Error).message }))
        }
        await new Promise(resolve => setTimeout(resolve, Math.max(everyMs, REST_TIMES * (performance.now() - startMs))))
      }
    }
    void poll()
    return () => gone.abort()
  }, [path, token, JSON.stringify(body), everyMs])
  return polled
}
