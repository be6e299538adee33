// Runs test files one after the other in this process, so that they share a lab: run-files.ts FILE…
// The comment "# file: START_MS FILE" precedes the output of each. It has the time because tap may delay it.
import { resolve } from 'node:path'

// tap puts the arguments into the name of its test directory, where they would not fit.
const files = process.argv.splice(2)
process.argv[1] = resolve(files[0]!)
const { default: t } = await import('tap')

// Holds back the tests until every file is loaded; otherwise tap could end between two files.
const loaded = Promise.withResolvers<void>()
t.before(() => loaded.promise)
for (const file of files) {
  t.before(() => t.comment(`file: ${Date.now()} ${file}`))
  await import(resolve(file))
}
loaded.resolve()
