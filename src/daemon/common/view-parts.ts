// Schema parts that several views share.
import { z } from 'zod'
import { publishedPort } from '../../cluster/services/rows.ts'

/** ISO 8601, UTC. */
export const time = z.iso.datetime()
export const count = z.int().min(0)
/** Numbers by arbitrary name. */
export const counters = z.record(z.string(), z.number())
export const labels = z.record(z.string(), z.string())
export const portShape = publishedPort.meta({ id: 'PublishedPort' })
