// The size of a terminal in the requests for containers and exec instances.
import { z } from 'zod'
import { whole } from '../../base/schemas.ts'
import type { WindowSize } from '../../kernel/process/terminal.ts'
import { check } from '../http/http.ts'

const size = whole(0, 65_535)
const dimension = z.string().regex(/^\d+$/, 'must be a number of characters').transform(Number).pipe(size)
const resizeQuery = z.object({ h: dimension, w: dimension })

/** Height and width. Zero: not known. */
export const consoleSize = z.tuple([size, size]).optional()
  .transform(pair => pair === undefined || pair.includes(0) ? null : { rows: pair[0], columns: pair[1] })

export function windowOf(query: URLSearchParams): WindowSize {
  const { h, w } = check(resizeQuery, { h: query.get('h') ?? '', w: query.get('w') ?? '' })
  return { rows: h, columns: w }
}
