// The disk usage of a node, as the API shows it.
import { z } from 'zod'
import { count } from '../../common/view-parts.ts'
import { removedShape } from '../images/views.ts'

const usage = z.strictObject({
  bytes: count.describe('Total size; layers that images share count once'),
  reclaimableBytes: count.describe('What removing all inactive objects would free'),
  items: z.array(z.strictObject({
    id: z.string(),
    name: z.string().describe('For an image, its first tag or its repository; empty if it has neither'),
    bytes: count,
    isActive: z.boolean().describe('A task that has not ended, or an image or volume that a task or service needs'),
  })),
}).meta({ id: 'KindUsage' })
export interface KindUsage extends z.output<typeof usage> {}

export const diskUsageShape = z.strictObject({ images: usage, tasks: usage, volumes: usage }).meta({ id: 'DiskUsage' })
export interface DiskUsage extends z.output<typeof diskUsageShape> {}

export const systemPrunedShape = z.strictObject({
  tasks: z.array(z.string()).describe('IDs'),
  networks: z.array(z.string()).describe('Names'),
  volumes: z.array(z.string()).describe('Names'),
  images: removedShape,
  bytes: count.describe('Disk space reclaimed'),
}).meta({ id: 'SystemPruned' })
export interface SystemPruned extends z.output<typeof systemPrunedShape> {}
