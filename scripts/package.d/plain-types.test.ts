// Declarations with their inferred types written out.
import { join } from 'node:path'
import test from 'ava'
import { writeTypesOut } from './plain-types.ts'

const SRC = join(import.meta.dirname, '..', '..', 'src')
const OWNER = 'daemon/store/task-record.ts'
const TYPE = 'export type State = "created" | "running" | "stopping" | "exited" | "failed";\n'
const SCHEMA = "import { z } from 'zod';\nexport declare const taskState: z.ZodEnum<{}>;\n"

async function ownerBeside(other: string) {
  const declared = new Map([[OWNER, `${SCHEMA}export type State = z.output<typeof taskState>;\n`], ['api/other.ts',
    other]])
  await writeTypesOut(declared, SRC)
  return declared.get(OWNER)
}

test('a schema is removed when its type has been written out', async t => {
  t.is(await ownerBeside("import { taskState } from './elsewhere.ts';\n"), TYPE)
})

for (const statement of ['import { other, taskState }', 'import type { taskState }', 'export { taskState as state }']) {
  test(`a schema stays for another module's ${statement}`, async t => {
    t.is(await ownerBeside(`${statement} from '../${OWNER}';\n`), SCHEMA + TYPE)
  })
}
