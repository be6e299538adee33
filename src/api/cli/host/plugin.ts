// tapmesh _plugin: what container engines call through bin/tapmesh-plugin. Netavark passes a verb, and CNI no
// arguments.
import type { Command } from 'commander'
import { LimitError } from '../../../base/errors.ts'
import { readAtMost } from '../../../base/read-stream.ts'
import { ownManifest } from '../../../base/version.ts'
import { answerCni } from '../../engines/cni.ts'
import { answerNetavark } from '../../engines/netavark.ts'
import { clientOf } from '../connect.ts'

/** A pod can have 256 KiB of annotations, and JSON escapes take six bytes per character. */
const INPUT_OCTETS_MAX = 4 << 20

export function define(command: Command): void {
  command.argument('[words...]').action(async (words: string[]) => {
    const client = clientOf(command)
    const { answer, exitCode } = words.length === 0 ? await answerCni(client, process.env, readInput)
      : await answerNetavark(client, words, readInput, ownManifest().version)
    if (answer !== null) process.stdout.write(`${JSON.stringify(answer)}\n`)
    process.exitCode = exitCode
  })
}

async function readInput(): Promise<string> {
  const tooLong = () => new LimitError(`input on stdin exceeds ${INPUT_OCTETS_MAX} bytes`)
  return (await readAtMost(process.stdin, INPUT_OCTETS_MAX, tooLong)).toString('utf8')
}
