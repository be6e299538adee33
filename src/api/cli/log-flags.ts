// Converts --log-driver and --log-opt, which accept everything that Docker does, to the fields of a request.
import { UsageError } from '../../base/errors.ts'
import { loggingOf, logOptionsProblem } from '../../cluster/services/spec/log-options.ts'
import { complain } from './failure.ts'

/** In an update, --log-driver replaces all log options, as in Docker. Without it, --log-opt keeps the other ones. */
export function convertLogFlags(request: Record<string, unknown>, isUpdate: boolean): Record<string, unknown> {
  const { logDriver, logOptions, ...others } = request as { logDriver?: string; logOptions?: Record<string, string> }
  const { fields, warnings } = loggingOf(logDriver, logOptions)
  const problem = logOptionsProblem(fields.logOptions ?? {})
  if (problem !== null) throw new UsageError(`--log-opt: ${problem}`)
  warnings.forEach(complain)
  if (!isUpdate) return { ...others, ...fields }
  return logDriver === undefined ? { ...others, ...fields.logOptions && { logOptionsAdd: fields.logOptions } }
    : { ...others, logDriver: null, logOptions: {}, ...fields }
}
