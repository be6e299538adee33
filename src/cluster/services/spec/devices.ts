// The syntax of --device, as in Docker: SOURCE[:TARGET][:PERMISSIONS].
import { posix } from 'node:path'
import { UsageError } from '../../../base/errors.ts'

/** Entries of the option, and devices of a task after its directories are expanded. */
export const DEVICES_MAX = 256

export type DeviceMapping = Readonly<{ source: string; target: string; permissions: string }>

/** Not the colons in names such as /dev/serial/by-path/pci-0000:af:00.0-usb-0:2:1.0-port0. */
const SEPARATOR = /:(?!\d|[0-9a-f]{2}:)/
/** Each letter at most once, in any order. */
const PERMISSIONS = /^(?=[rwm]{1,3}$)(?!.*(.).*\1)/
export const CDI_NAME = /^[\w.-]+\/[\w.-]+=/

/** @throws UsageError */
export function parseDevice(entry: string): DeviceMapping {
  const invalid = (reason: string): UsageError => new UsageError(`invalid device "${entry}": ${reason}`)
  if (CDI_NAME.test(entry)) throw invalid('CDI names are not supported; specify a path, such as /dev/dri')
  const parts = entry.split(SEPARATOR)
  const permissions = parts.length > 1 && PERMISSIONS.test(parts.at(-1)!) ? parts.pop()! : 'rwm'
  const [source = '', target = source] = parts
  if (parts.length > 2 || !source.startsWith('/') || !target.startsWith('/')) {
    throw invalid('specify SOURCE[:TARGET][:PERMISSIONS], with absolute paths and any of the permissions r, w and m')
  }
  if (posix.resolve(target) === '/') throw invalid('the target cannot be "/"')
  return { source, target, permissions }
}
