// The error of a benchmark that cannot run.
import { type Facts, TapmeshError } from '../../src/base/errors.ts'

export class BenchError extends TapmeshError {
  constructor(message: string, facts?: Facts) {
    super('TM_BENCH', message, facts)
  }
}
