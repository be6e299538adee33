// Runs the real servers of servers/ with Docker and with tapmesh. Their clients must succeed with both.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ROOT } from '../harness/lab.ts'
import { DOCKER_CLIENTS, lacking } from '../harness/needs.ts'
import { SWARM_NEEDS } from '../harness/swarm.ts'
import { importServerImage } from './images.ts'
import { CASES, type Step, VARIABLES } from './server-cases.ts'
import type { Side } from './side.ts'
import { onSwarm, onTapmesh } from './sides.ts'

/** From scripts/setup.d/servers. */
const USR = join(ROOT, 'node_modules', '.servers', 'usr')
const NEEDS = { ...SWARM_NEEDS, tools: [...SWARM_NEEDS.tools!, 'podman', 'crun'], files: ['/bin/busybox', USR],
  dockerClients: true }
const DIRECTORY = join(import.meta.dirname, 'servers')
const NAMES = Object.keys(CASES).filter(name => process.env['SERVERS']?.split(',').includes(name) ?? true)
const EXPORTS = Object.entries({ ...VARIABLES, USR }).map(([name, value]) => `export ${name}='${value}'`).join('\n')
const SHELL = ['timeout', '30', 'bash', '-o', 'pipefail', '-ec']
const WORKS = 'works'

const quoted = (word: string) => `'${word.replaceAll("'", `'\\''`)}'`

/** The commands for the project of a case. */
function commandsOf(name: string) {
  const file = join(DIRECTORY, `${name}.yaml`)
  if (CASES[name]!.isStack) {
    const services = `docker stack services --format {{.Name}} ${name}`
    return {
      up: `deploy ${name} <${file}`,
      container: (service: string) => `task ${name}_${service}`,
      logs: `${services} | xargs -n 1 timeout 10 docker service logs --tail 15`,
      down: `docker stack rm ${name}`,
    }
  }
  const compose = `${DOCKER_CLIENTS.compose} --project-name ${name} --file ${file}`
  return {
    up: `${compose} up --detach --pull never`,
    container: (service: string) => `${compose} ps --quiet ${service}`,
    logs: `${compose} logs --tail 15`,
    down: `${compose} down --timeout 0`,
  }
}

/** @returns the output of a step, and its errors if it fails */
async function attempt(side: Side, name: string, { run, inside }: Step): Promise<string> {
  const { code, stdout, stderr } = inside === undefined
    ? await side.lab.run('client', 'unshare', '--mount', ...SHELL, `mount --bind ${USR} /usr\n${run}`)
    : await side.run(`${EXPORTS}
      docker exec "$(${commandsOf(name).container(inside)})" ${[...SHELL, run].map(quoted).join(' ')}`)
  return code === 0 ? stdout : `exit ${code}: ${stdout}${stderr}`
}

/** @returns `WORKS`, or the first failure and the logs of the servers */
async function outcomeOf(side: Side, name: string): Promise<string> {
  const { up, logs, down } = commandsOf(name)
  try {
    await side.sh(`${EXPORTS}\n${up}`)
    for (const step of CASES[name]!.steps) await side.reach(step.run, () => attempt(side, name, step), step.prints)
    return WORKS
  } catch (error) {
    const { stdout, stderr } = await side.run(`${EXPORTS}\n${logs}`)
    return `${(error as Error).message}\n${stdout}${stderr}`
  } finally {
    await side.sh(`${EXPORTS}\n${down}`)
  }
}

async function outcomes(newSide: () => Side): Promise<Map<string, string>> {
  const [side, found] = [newSide(), new Map<string, string>()]
  await importServerImage(side)
  for (const name of NAMES) found.set(name, await outcomeOf(side, name))
  return found
}

t.test('real servers work with tapmesh as they do with Docker', { skip: lacking(NEEDS) }, async t => {
  if (NAMES.length === 0) throw new Error(`SERVERS names no case; specify some of ${Object.keys(CASES).join(',')}`)
  t.same(readdirSync(DIRECTORY).sort(), Object.keys(CASES).map(name => `${name}.yaml`).sort(), 'every file has a case')
  const [docker, tapmesh] = [await onSwarm(outcomes), await onTapmesh(outcomes)]
  for (const name of NAMES) {
    t.equal(docker.get(name), WORKS, `Docker: ${CASES[name]!.title}`)
    t.equal(tapmesh.get(name), WORKS, `tapmesh: ${CASES[name]!.title}`)
  }
})
