// Runs test files one after the other in this process, so that they share a lab: run-files.ts FILE…
// The comment "# file: FILE" precedes the output of each.
import { resolve } from 'node:path'
import t from 'tap'

// Holds back the tests until every file is loaded; otherwise tap could end between two files.
const loaded = Promise.withResolvers<void>()
t.before(() => loaded.promise)
for (const file of process.argv.slice(2)) {
  t.before(() => t.comment(`file: ${file}`))
  await import(resolve(file))
}
loaded.resolve()
