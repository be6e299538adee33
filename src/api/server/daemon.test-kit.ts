// A real daemon behind its real server, in this process and over the fake kernel.
import type { ExecutionContext } from 'ava'
import { lengthenTimeouts } from '../../base/patient-timeouts.test-kit.ts'
import { Turns } from '../../base/turns.ts'
import { until } from '../../base/until.test-kit.ts'
import { REACH_TIMEOUT_MS } from '../../cluster/identity/reach.ts'
import { parseConfig } from '../../daemon/common/config.ts'
import { fakeHostSettings, startOnFakeKernel } from '../../daemon/fake-kernel/kernel.test-kit.ts'
import { type FakeProcess, processes } from '../../daemon/fake-kernel/processes.test-kit.ts'
import { makeHandlers } from './routes.ts'
import { startTestServer } from './server.test-kit.ts'

export type TestDaemon = Awaited<ReturnType<typeof start>>

lengthenTimeouts(5000)

/** All tests of a file start at once, and dozens of daemons in one thread would delay each other for seconds. */
const turns = new Turns(3)

/** Starts "node1", and stops it when the test ends. Call it once in a test. */
export async function startTestDaemon(t: ExecutionContext): Promise<TestDaemon> {
  await new Promise<void>(begin => void turns.run(() => new Promise<void>(end => {
    t.teardown(() => end())
    begin()
  })))
  return start(t, 'node1')
}

/** One more daemon, for a join. */
export function startNode(t: ExecutionContext, name: string): Promise<TestDaemon> {
  lengthenTimeouts(REACH_TIMEOUT_MS)
  return start(t, name)
}

async function start(t: ExecutionContext, name: string) {
  const served = await startTestServer(t)
  const config = parseConfig(JSON.stringify(fakeHostSettings(served.folder, name)), 'test')
  let daemon = await startOnFakeKernel(config, served.log)
  t.teardown(() => served.server.close().then(() => daemon.stop()))
  Object.assign(served.handlers, makeHandlers(daemon.control))
  /** Waits until the task with this name runs. "web.1" stands for the task in that slot of a service. */
  const processOf = async (task: string): Promise<FakeProcess> => {
    let found: FakeProcess | undefined
    await until(async () => {
      found = (await served.client.tasks())
        .filter(one => one.state === 'running' && `${one.name}.`.startsWith(`${task}.`))
        .map(({ pid }) => processes.get(pid ?? 0)).find(one => one !== undefined)
      return found !== undefined
    }, `the process of ${task}`)
    return found!
  }
  /** Starts another daemon with the same state. Only `client` and `processOf` follow it. */
  const restart = async (whileStopped: () => unknown = () => {}): Promise<typeof daemon> => {
    await daemon.stop()
    await whileStopped()
    daemon = await startOnFakeKernel(config, served.log)
    Object.assign(served.handlers, makeHandlers(daemon.control))
    return daemon
  }
  return { ...served, config, address: config.underlay.address!, control: daemon.control, engines: daemon.engines,
    processOf, stop: daemon.stop,
    restart, serveTaskSockets: daemon.serveTaskSockets }
}

/** A rotation is refused for a second after the previous one, and after `init`. */
export async function untilKeysMayRotate({ client }: TestDaemon): Promise<void> {
  const rotatedMs = Date.parse((await client.cluster())!.keys!.rotatedAt)
  await until(() => Date.now() > rotatedMs + 1000, 'the gap between key rotations')
}

/** Starts "node2" and joins it to the cluster of `manager` as a worker. */
export async function addWorker(t: ExecutionContext, { address, client }: TestDaemon,
  name = 'node2'): Promise<TestDaemon> {
  const worker = await startNode(t, name)
  await worker.client.joinCluster({ token: (await client.joinToken('worker')).token, seeds: [address] })
  await until(async () => (await client.nodes()).some(node => node.name === name && node.status === 'Ready'),
    `${name} to be ready`)
  return worker
}
