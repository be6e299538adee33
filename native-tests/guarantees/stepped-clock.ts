// Preloaded into daemons, because the hosts of a lab share one clock: moves Date.now() by the milliseconds in a file.
import { readFileSync } from 'node:fs'

const POLL_MS = 100
const realNow = Date.now
const read = (): number => Number(readFileSync(process.env['CLOCK_STEP_FILE']!, 'utf8'))

let stepMs = read()
setInterval(() => (stepMs = read()), POLL_MS).unref()
Date.now = () => realNow() + stepMs
