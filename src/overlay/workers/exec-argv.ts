// The Node.js options of a new thread.

/** A program that embeds the overlay may run with --input-type, which a thread inherits and then rejects. */
export function threadExecArgv(): string[] | undefined {
  return process.execArgv.some(word => word.startsWith('--input-type')) ? [] : undefined
}
