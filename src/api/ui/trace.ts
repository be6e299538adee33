// Following a packet for the page: what the daemon tells of it, and a line of the page's own server.
import type { TraceLineView } from '../client.ts'

/** The second is of the page's server: it has sent such a packet, or could not. */
export type TraceLine = TraceLineView | Readonly<{ isSent: boolean }>
