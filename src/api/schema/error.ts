// The body of the API's error responses.
import { z } from 'zod'

export const errorShape = z.strictObject({
  error: z.strictObject({
    code: z.string().describe('Error code, stable across releases, such as "TM_NOT_FOUND"'),
    message: z.string()
      .describe('Human-readable message: the object, the cause and the next step'),
    facts: z.record(z.string(), z.unknown())
      .describe('Machine-readable details; for 400, the validation errors by field path'),
  }),
}).meta({ id: 'Error' })
export interface ErrorView extends z.output<typeof errorShape> {}
