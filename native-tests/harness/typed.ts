// Runs commands on a terminal, as a user does.
import type { Lab } from './lab.ts'

const COLUMNS = 120

/** The lines that a command prints on a terminal of the given width. */
export async function typedAt(lab: Lab, node: string, line: string, columns = COLUMNS): Promise<string[]> {
  const text = await lab.sh(node, `script -qec ${quoted(`stty cols ${columns}; ${line}`)} /dev/null </dev/null`)
  // script(1) ends the input with a control character, which a raw terminal echoes.
  return text.replaceAll(/\r|\^@/g, '').trimEnd().split('\n')
}

const quoted = (text: string): string => `'${text.replaceAll("'", String.raw`'\''`)}'`
