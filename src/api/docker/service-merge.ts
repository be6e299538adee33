// Applies a spec from a Docker client to an existing service.
//
// Docker's format lacks some of tapmesh's options, and cannot express every value of the others. So the view of the
// service is converted as the client's spec was, and each option in which the two agree keeps its stored value.
import { isDeepStrictEqual } from 'node:util'
import { UsageError } from '../../base/errors.ts'
import { withoutLabelAddresses } from '../../cluster/services/spec/published-addresses.ts'
import type { ServiceInput } from '../../cluster/services/spec/requests.ts'
import type { ShownSpec } from '../client.ts'
import { type JsonObject, setAt, valueAt } from '../values/paths.ts'
import { requestOf } from '../options/request.ts'
import { OPTIONS } from '../options/table.ts'
import { checkedInput, parseServiceSpec } from './service-spec.ts'
import { canonicalSpec } from './service-view.ts'

/** @throws UsageError */
export function mergeService(current: ShownSpec, submitted: ServiceInput, keepsImage: boolean): ServiceInput {
  // The daemon applies the label again, or its new value.
  const stored = requestOf({ ...current, ports: withoutLabelAddresses(current.ports, current.labels) })
  const shown = parseServiceSpec(canonicalSpec(current)).input
  const merged: JsonObject = {}
  for (const { codec, dockerPath, field } of OPTIONS.filter(({ inspectPath }) => inspectPath !== undefined)) {
    const [wanted, before] = [valueAt(submitted, field), valueAt(stored, field)]
    const isSame = dockerPath !== undefined
      && (codec.changesWith ?? [field]).every(one => isDeepStrictEqual(valueAt(shown, one), valueAt(submitted, one)))
    if (isSame) setAt(merged, field, before)
    else if (codec.update) setAt(merged, field, codec.update(wanted, before, { current, submitted }))
    else setAt(merged, field, dockerPath === undefined ? before : wanted)
  }
  const name = current.task.command[0]!
  if (!keepsImage) return checkedInput({ ...merged, image: submitted.image })
  if (current.image !== undefined) return checkedInput({ ...merged, image: name })
  if (submitted.entrypoint !== undefined) {
    throw new UsageError(
      `service "${current.name}" runs a program of the host, so it cannot have a Command; change its Args`,
    )
  }
  return checkedInput({ ...merged, image: undefined, command: [name, ...submitted.command] })
}
