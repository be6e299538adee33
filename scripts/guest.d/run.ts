// Boots a guest, runs one command in it, and exits with its code: run.ts IMAGES COMMAND…
// IMAGES is the output of `scripts/guest prepare`.
import type { Images } from './images.ts'
import { Machine } from './machine.ts'

const [images = '', ...argv] = process.argv.slice(2)
// The reader of the output has gone, as after `| head`.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => process.exit(1))

let machine: Machine | undefined
try {
  machine = new Machine(JSON.parse(images) as Images, process.env['TEST_LOGS'] || undefined)
  await machine.start()
  process.exitCode = await machine.run({
    argv,
    onStdout: data => process.stdout.write(data),
    onStderr: data => process.stderr.write(data),
  })
} catch (error) {
  console.error(`guest: ${(error as Error).message}`)
  process.exitCode = 1
} finally {
  await machine?.close()
}
