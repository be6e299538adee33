// Which pod runs this node's daemon. In a rolling update the new pod starts beside the old one and requests its turn.
// The old pod stays, because its container holds the standby process, and resumes if the new one exits.
import { type Clock, sleep } from '../../base/clock.ts'
import { closeDescriptor } from '../../kernel/descriptor.ts'
import { tryLock } from '../../kernel/file-lock.ts'

export const POLL_MS = 250

/**
 * Runs `serve` whenever it is this process's turn, until `stop` aborts.
 * @param serve must return after its signal aborts, and not before
 */
export async function takeTurns(directory: string, clock: Clock, stop: AbortSignal,
  serve: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const [turnPath, requestPath] = [`${directory}/agent.lock`, `${directory}/next-agent.lock`]
  const lock = async (path: string): Promise<number | null> => {
    while (!stop.aborted) {
      const fd = tryLock(path)
      if (fd !== null) return fd
      await sleep(clock, POLL_MS, stop)
    }
    return null
  }
  // Only the process whose turn it is checks this, so a check is never mistaken for a request.
  const isRequested = (): boolean => {
    const fd = tryLock(requestPath)
    if (fd !== null) closeDescriptor(fd)
    return fd === null
  }

  const request = await lock(requestPath)
  let turn = await lock(turnPath)
  if (request !== null) closeDescriptor(request)
  while (turn !== null) {
    const requested = new AbortController()
    const cancel = clock.every(POLL_MS, () => { if (isRequested()) requested.abort() })
    try {
      if (!isRequested()) await serve(AbortSignal.any([stop, requested.signal]))
    } finally {
      cancel()
      closeDescriptor(turn)
    }
    await sleep(clock, POLL_MS, stop)
    turn = await lock(turnPath)
  }
}
