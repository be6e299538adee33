// Measures what a daemon retains. Its resident size cannot show that: it depends on when the garbage collector last ran.
import type { Lab } from './lab.ts'
import { until } from './wait.ts'

const COLLECT = `
  const [{ webSocketDebuggerUrl }] = await (await fetch('http://127.0.0.1:9229/json')).json()
  const socket = new WebSocket(webSocketDebuggerUrl)
  await new Promise(resolve => { socket.onopen = resolve })
  const call = (method, params) => new Promise(resolve => {
    socket.onmessage = ({ data }) => resolve(JSON.parse(data).result)
    socket.send(JSON.stringify({ id: 1, method, params }))
  })
  await call('HeapProfiler.collectGarbage')
  const { result } = await call('Runtime.evaluate', { expression: 'process.memoryUsage()', returnByValue: true })
  console.log(result.value.heapUsed + result.value.external)
  socket.close()`

/** KiB of the main thread's heap and buffers after a full collection. Leaves the inspector open on the node's loopback. */
export async function liveMemoryKb(lab: Lab, node: string): Promise<number> {
  await lab.sh(node, `kill -USR1 ${(await lab.status(node)).pid}`)
  await until('the inspector listens', async () => (await lab.sh(node, 'ss -Hltn sport = 9229')).trim() !== '')
  return Math.round(Number(await lab.out(node,
    'env', '-u', 'NODE_OPTIONS', process.execPath, '--input-type=module', '--eval', COLLECT)) / 1024)
}
