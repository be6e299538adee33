// The codec of --device. Docker's ServiceSpec has no devices, so the field is an extension in the form of a container's.
import { CDI_NAME, parseDevice } from '../../cluster/services/spec/devices.ts'
import { LIST } from './codecs.ts'
import type { Codec } from './option.ts'

const entryOf = (...parts: (string | undefined)[]): string => parts.filter(Boolean).join(':')

export const dockerDevices = (devices: readonly string[] = []) =>
  devices.map(parseDevice).map(({ permissions, source, target }) => ({ PathOnHost: source, PathInContainer: target,
    CgroupPermissions: permissions })
  )

export const DEVICES: Codec<string[]> = {
  ...LIST,
  shape: ({ object, text, z }) =>
    z.array(z.union([
      text,
      object({ source: text, target: text.optional(), permissions: text.optional() })
        .transform(({ permissions, source, target }) => entryOf(source, target, permissions)),
    ], 'must be SOURCE[:TARGET][:PERMISSIONS] or a mapping with "source"'), 'must be a list'),
  fromStack: (devices: string[] | undefined, scope) =>
    scope.valueOf('image') === undefined ? undefined : devices?.filter(entry => !CDI_NAME.test(entry)),
  fromDocker: (container, name) =>
    !container.has(name) ? undefined : container.children(name).map(device => {
      const source = device.text('PathOnHost')
      if (source === undefined) throw device.error('PathOnHost', 'is required')
      return entryOf(source, device.text('PathInContainer'), device.text('CgroupPermissions'))
    }),
  toDocker: devices => devices && dockerDevices(devices),
  // Go's clients drop the field.
  update: (submitted, stored) => submitted ?? stored,
}
