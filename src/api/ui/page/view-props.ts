// What every view of the web UI receives.
import type { View } from '../model.ts'
import type { PacketState } from './following.ts'
import type { Route } from './route.ts'
import type { Language, Words } from './words.ts'

export type ViewProps = Readonly<{
  view: View
  words: Words
  language: Language
  /** '' if the server requires none. */
  token: string
  route: Route
  /** The state of the trace view, which opens when a trace starts. */
  packet: PacketState
}>
