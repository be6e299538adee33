// The guide to an application with PostgreSQL prints what it shows, and leaves nothing behind.
import { globSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { EXAMPLE_DIRECTORY } from '../harness/examples.ts'
import { type Lab, ROOT } from '../harness/lab.ts'
import { testPages } from '../harness/pages.ts'
import { until } from '../harness/wait.ts'

/** Unpacked by scripts/setup --full, unless the machine has PostgreSQL. */
const DATABASES = join(ROOT, 'node_modules', '.databases')
const SERVER = 'usr/lib/postgresql/*/bin/postgres'
const [server = join(DATABASES, SERVER)] = globSync([join(DATABASES, SERVER), `/${SERVER}`])

/** Does what Debian's package does, without changing the machine. */
async function installPostgres(lab: Lab): Promise<void> {
  for (const node of lab.nodes) {
    if (server.startsWith(DATABASES))
      await lab.sh(node, `cd '${DATABASES}'; mount -t overlay -o lowerdir=usr:/usr overlay /usr`)
    await lab.sh(node, 'id postgres || useradd -r -U postgres; install -d -o postgres -g postgres /var/lib/postgresql')
  }
}

async function checkNothingIsLeft(t: Test, lab: Lab): Promise<void> {
  t.equal(await lab.out('node1', 'ls', EXAMPLE_DIRECTORY), '')
  for (const node of lab.nodes) {
    const client = lab.client(node)
    await until(`${node} has no object of the guide`, async () => {
      const lists = [client.services(), client.secrets(), client.configs(), client.tasks(), client.volumes(),
        client.networks()]
      return !(await Promise.all(lists)).flat().some(({ name }) => name.startsWith('notes'))
    })
  }
}

testPages({ nodes: 3, peers: 'cluster', needs: { tools: ['curl', 'python3', 'tar', 'useradd'], files: [server] } }, [{
  path: 'docs/how-to/run-an-application.md',
  retried: /^tapmesh volume ls /,
  // Otherwise the harness takes the names of the stack's objects for generated ones, and does not compare them.
  varying: [[/(?<=\bnotes)_/g, '-']],
  setUp: installPostgres,
  check: checkNothingIsLeft,
}])
