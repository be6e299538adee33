// JSON from other nodes, and from files that may be damaged.
import type { z } from 'zod'

/** null if the text is not JSON, or does not match the schema. */
export function parseJson<T>(text: string, schema: z.ZodType<T>): T | null {
  try {
    return schema.safeParse(JSON.parse(text)).data ?? null
  } catch {
    return null
  }
}
