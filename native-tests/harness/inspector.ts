// Calls the inspector of a daemon's main thread, which then stays open on the node's loopback.
import type { Lab } from './lab.ts'
import { until } from './wait.ts'

const CLIENT = `
  const [{ webSocketDebuggerUrl }] = await (await fetch('http://127.0.0.1:9229/json')).json()
  const socket = new WebSocket(webSocketDebuggerUrl)
  await new Promise(resolve => { socket.onopen = resolve })
  const call = (method, params) => new Promise(resolve => {
    socket.onmessage = ({ data }) => resolve(JSON.parse(data).result)
    socket.send(JSON.stringify({ id: 1, method, params }))
  })
  const [expression, ...methods] = process.argv.slice(1)
  for (const method of methods) await call(method)
  console.log(JSON.stringify((await call('Runtime.evaluate', { expression, returnByValue: true })).result.value))
  socket.close()`

/** @param methods of the inspector, to call first */
export async function evaluateIn<T>(lab: Lab, node: string, expression: string, ...methods: string[]): Promise<T> {
  const isListening = async (): Promise<boolean> => (await lab.sh(node, 'ss -Hltn sport = 9229')).trim() !== ''
  // A status request reads the counters of every task, which would count as a block in longestBlockMs().
  if (!await isListening()) {
    await lab.sh(node, `kill -USR1 ${(await lab.status(node)).pid}`)
    await until('the inspector listens', isListening)
  }
  return JSON.parse(await lab.out(node, 'env', '-u', 'NODE_OPTIONS', process.execPath, '--input-type=module', '--eval',
    CLIENT, expression, ...methods))
}

/** The longest turn of the daemon's event loop during `work`. */
export async function longestBlockMs(lab: Lab, node: string, work: () => Promise<unknown>): Promise<number> {
  await evaluateIn(lab, node,
    "(globalThis.delays = process.getBuiltinModule('perf_hooks').monitorEventLoopDelay({ resolution: 2 })).enable()")
  await work()
  return evaluateIn(lab, node, 'delays.disable(), delays.max / 1e6')
}
