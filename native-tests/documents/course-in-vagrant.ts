// The program behind vagrant/course: runs the README and the course over ssh, with this machine as the client.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { differences, ExampleRunner, examplesOf } from '../harness/examples.ts'
import { vagrantMachines } from '../harness/vagrant.ts'
import { COURSE } from './course-pages.ts'
import { README_PAGE } from './readme-page.ts'

/** Emulated nodes take minutes to declare a peer dead. */
const RETRY_MS = 300_000
/** `tcpdump -i any` prints the box's own name for the underlay interface. */
const UNDERLAY = [/^e(?:n\w+|th\d)(?= +(?:In|Out) +IP 192\.168\.56\.)/g, 'eth1'] as const
/** So does `ip route get` for the interface of the default route. */
const UPLINK = [/^dev en\w+$/g, 'dev eth0'] as const
/** The README leaves its ping running, which the course would capture. */
const README_CLEANUP = 'tapmesh rm -f pinger; tapmesh service rm server; '
  + 'while tapmesh network inspect intro && ! tapmesh network rm intro; do sleep 1; done'

const all = [README_PAGE, ...COURSE]
const prefixes = process.argv.slice(2)
const unknown = prefixes.find(prefix => !all.some(({ path }) => path.startsWith(prefix)))
if (unknown !== undefined) {
  console.error(`course: no page starts with "${unknown}"; specify README.md or a path in docs/course/`)
  process.exit(2)
}
const pages = all.filter(({ path }) => prefixes.length === 0 || prefixes.some(prefix => path.startsWith(prefix)))
const machines = vagrantMachines()

let [passed, failed] = [0, 0]
for (const page of pages) {
  const varying = [UNDERLAY, UPLINK, ...page.varying ?? []]
  const runner = new ExampleRunner(machines, { ...page, varying, retryMs: RETRY_MS })
  for (const example of examplesOf(readFileSync(page.path, 'utf8'))) {
    if (page.skippedHosts?.test(example.host)) continue
    const differing = differences(example.output, await runner.run(example), varying)
    const verdict = differing.length === 0 ? 'ok  ' : 'FAIL'
    console.log(
      [`${verdict}  ${page.path}:${example.line}: ${example.command.split('\n')[0]}`, ...differing].join('\n'),
    )
    if (differing.length === 0) passed++
    else failed++
  }
  await runner.close()
  if (page === README_PAGE) {
    const [program, ...words] = machines.words('node1', ['sh', '-c', README_CLEANUP])
    execFileSync(program!, words, { stdio: 'ignore', timeout: RETRY_MS })
  }
}
console.log(`course: ${passed + failed} commands, ${passed} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
