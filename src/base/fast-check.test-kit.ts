// fast-check with a fixed seed, so that every run tests the same cases. TAPMESH_SEED chooses other cases.
import * as fc from 'fast-check'

fc.configureGlobal({ seed: Number(process.env['TAPMESH_SEED'] ?? 1), noDefaultPlugins: true })
// ava does not print the cause of an error.
fc.installGlobalPlugin(fc.defaultReporter({ includeErrorInReport: true }))

export default fc
