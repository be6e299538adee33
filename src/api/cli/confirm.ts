// Prompts for confirmation before something is removed or stopped.
import { createInterface } from 'node:readline'
import { ConflictError } from '../../base/errors.ts'

/** @throws ConflictError unless the next line of the standard input is yes */
export async function confirm(question: string, outcome = 'removed'): Promise<void> {
  process.stdout.write(`${question}\nAre you sure you want to continue? [y/N] `)
  const lines = createInterface({ input: process.stdin })
  try {
    for await (const line of lines) {
      if (/^y(es)?$/i.test(line.trim())) return
      break
    }
    throw new ConflictError(`nothing was ${outcome}; use --force to skip the confirmation`)
  } finally {
    lines.close()
  }
}
