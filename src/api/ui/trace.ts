// The lines of a trace in the web UI: those of the daemon, and one that the UI's server adds.
import type { TraceLineView } from '../client.ts'

/** The second kind comes from the web UI's server, and reports whether it sent a test packet. */
export type TraceLine = TraceLineView | Readonly<{ isSent: boolean }>
