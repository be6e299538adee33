// fast-check with a fixed seed, so that every run tests the same cases. TAPMESH_SEED chooses other cases.
import { configureGlobal } from 'fast-check'

configureGlobal({ seed: Number(process.env['TAPMESH_SEED'] ?? 1) })

export { default } from 'fast-check'
