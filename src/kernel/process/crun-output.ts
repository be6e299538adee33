// crun(1) prints the output that is still in a command's terminal at its exit as errors of its own: in pieces, each in
// red after a timestamp. This turns them back into the command's output.

// oxlint-disable no-control-regex
/** crun 0.17 pads the microseconds to nine digits. */
const HEAD = /\u001b\[1;31m\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6,9}Z: /
/** The terminal is still raw then. Real errors, and what the command prints itself, end in "\r\n". */
const TAIL = '\u001b[0m\n'
const OTHER_TAIL = '\u001b[0m\r\n'
const PIECE = new RegExp(`${HEAD.source}([^]{1,255}?)\u001b\\[0m\n`, 'g')
const PIECE_OCTETS_MAX = 39 + 255 + TAIL.length

export class CrunOutput {
  #held = ''
  #isEnding = false

  /** The output to show for the next bytes. An incomplete piece is held back. */
  take(octets: Buffer): Buffer {
    const text = this.#held + octets.toString('latin1')
    let end = 0
    const plain = text.replace(PIECE, (piece: string, output: string, at: number) => {
      this.#isEnding = true
      end = at + piece.length
      return output
    })
    const rest = text.slice(end)
    const at = this.#isEnding && rest.startsWith('\u001b') ? 0 : rest.search(HEAD)
    const isBegun = at >= 0 && rest.length - at < PIECE_OCTETS_MAX && !rest.includes(OTHER_TAIL, at)
    this.#held = isBegun ? rest.slice(at) : ''
    return Buffer.from(plain.slice(0, plain.length - this.#held.length), 'latin1')
  }

  /** What is still held back when the output ends. */
  get rest(): Buffer {
    return Buffer.from(this.#held, 'latin1')
  }
}
