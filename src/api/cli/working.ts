// A progress line on the terminal while a command waits for a slow operation.
const STEP_MS = 200
const FRAMES = ['|', '/', '-', '\\']
const CLEAR = '\r\u001b[2K'

/** @param what describes the operation. Nothing is shown unless stderr is a terminal. */
export async function working<T>(what: string, work: Promise<T>): Promise<T> {
  if (!process.stderr.isTTY) return work
  const beganMs = performance.now()
  let step = 0
  const show = (): void => {
    const seconds = Math.floor((performance.now() - beganMs) / 1000)
    process.stderr.write(`${CLEAR}${FRAMES[step++ % FRAMES.length]} ${what}, ${seconds} s`)
  }
  const timer = setInterval(show, STEP_MS)
  try {
    return await work
  } finally {
    clearInterval(timer)
    if (step > 0) process.stderr.write(CLEAR)
  }
}
