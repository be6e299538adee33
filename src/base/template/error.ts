// The error of a template that cannot be parsed or rendered.
import { UsageError } from '../errors.ts'

export class TemplateError extends UsageError {
  /** Where the failing action starts in the template. */
  readonly offset: number

  constructor(message: string, offset: number) {
    super(message)
    this.offset = offset
  }
}

/** Runs `act`, and reports its refusal as an error of the action at `offset`. */
export function atAction<T>(offset: number, act: () => T): T {
  try {
    return act()
  } catch (error) {
    if (error instanceof RangeError) throw new TemplateError('the template produces too much text', offset)
    throw error instanceof UsageError && !(error instanceof TemplateError) ? new TemplateError(error.message, offset)
      : error
  }
}
