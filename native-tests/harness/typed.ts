// Commands as a person types them: on a terminal.
import type { Lab } from './lab.ts'

const COLUMNS = 120

/** What a terminal of so many columns shows of a command, line by line. */
export async function typedAt(lab: Lab, node: string, line: string, columns = COLUMNS): Promise<string[]> {
  const text = await lab.sh(node, `script -qec ${quoted(`stty cols ${columns}; ${line}`)} /dev/null </dev/null`)
  // script(1) ends the input by a character, which a raw terminal below it echoes.
  return text.replaceAll(/\r|\^@/g, '').trimEnd().split('\n')
}

const quoted = (text: string): string => `'${text.replaceAll("'", String.raw`'\''`)}'`
