// The views of secrets and configs, and the operations on them. The views are snapshots.
import { z } from 'zod'
import { templateDriver } from '../../../cluster/secrets/rows.ts'
import { count, labels, time } from '../../common/view-parts.ts'

export const secretShape = z.strictObject({
  id: z.string().describe('25 base-36 characters, derived from the name'),
  name: z.string(),
  labels,
  octets: count.describe('Size of the data in bytes'),
  templateDriver: templateDriver.optional(),
  createdAt: time,
  updatedAt: time.optional().describe('When the labels were last changed; absent if they never were'),
  version: count.optional()
    .describe('Increases when the labels change, and starts above the versions of removed ones; absent means 1'),
  services: z.array(z.string()).describe('Names of the services that use it. It cannot be removed while in use'),
}).meta({ id: 'Secret' })
/** A secret or config, without its content. */
export interface SecretView extends z.output<typeof secretShape> {}

export const configShape = secretShape.extend({
  data: z.base64().describe('Config data, base64-encoded'),
}).meta({ id: 'Config' })
export interface ConfigView extends z.output<typeof configShape> {}

export type SecretInput = {
  name: string
  labels: Record<string, string>
  content: Uint8Array
  templateDriver?: 'golang' | undefined
  /** Accept an existing object with the same content. */
  keep?: boolean
  /** Replace one that has another content. Only for those that no task has as a file. */
  replace?: boolean
  dryRun?: boolean | undefined
}

export type SecretUpdate = {
  /** Compare-and-set: the update is refused unless the object has this version. */
  version: number
  labels: Record<string, string>
  /** If present, the update is refused unless the object has this content. */
  content?: Uint8Array | undefined
}
