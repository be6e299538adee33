// Checks that `run` repeats after it has waited for its image and addresses.
import test from 'ava'
import { ConflictError } from '../base/errors.ts'
import { type ControlParts, makeControl } from './control.ts'
import { Exclusive } from './exclusive.ts'
import type { TaskSpec } from './views.ts'

test('a network that is replaced by a non-attachable one during the pull is refused', async t => {
  let isAttachable = true
  const control = makeControl({
    core: { observers: new Map() }, changes: new Exclusive(),
    attachments: { checkAttachable: () => {
      if (!isAttachable) throw new ConflictError('not attachable')
    } },
    addresses: { with: (wanted: unknown, change: (granted: unknown) => unknown) => change(wanted) },
    tasks: { images: {}, run: () => ({}), withFiles: (spec: TaskSpec, change: (ready: TaskSpec) => unknown) => {
      isAttachable = false
      return change(spec)
    } },
  } as unknown as ControlParts)
  await t.throwsAsync(control.runTask({ command: [], networks: [{ network: 'mynet' }] } as unknown as TaskSpec),
    { message: 'not attachable' })
})
