// The program behind vagrant/course: runs the course over ssh, with this machine as the client.
import { readFileSync } from 'node:fs'
import { differences, ExampleRunner, examplesOf } from '../harness/examples.ts'
import { vagrantMachines } from '../harness/vagrant.ts'
import { COURSE } from './course-pages.ts'

/** Emulated nodes take minutes to declare a peer dead. */
const RETRY_MS = 300_000

const machines = vagrantMachines()

let [passed, failed] = [0, 0]
for (const page of COURSE) {
  const runner = new ExampleRunner(machines, { ...page, retryMs: RETRY_MS })
  for (const example of examplesOf(readFileSync(page.path, 'utf8'))) {
    if (page.skippedHosts?.test(example.host)) continue
    const differing = differences(example.output, await runner.run(example), page.varying)
    const verdict = differing.length === 0 ? 'ok  ' : 'FAIL'
    console.log(
      [`${verdict}  ${page.path}:${example.line}: ${example.command.split('\n')[0]}`, ...differing].join('\n'),
    )
    if (differing.length === 0) passed++
    else failed++
  }
  await runner.close()
}
console.log(`course: ${passed + failed} commands, ${passed} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
