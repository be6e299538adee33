// `tapmesh/overlay` as a part of the program's process: what the program observes despite the library's threads, and
// how the process ends.
import { useLab } from '../harness/lab.ts'
import { Program } from './driver.ts'

const IMPORT = `import { openOverlay } from '${import.meta.resolve('tapmesh/overlay')}';`
const OPEN = "openOverlay({ address: '192.168.56.11', subnet: '10.9.0.0/24', key: Buffer.alloc(32, 1) })"
const lab = useLab({ nodes: 1, daemons: false })

const moduleUrl = (text: string) => `data:text/javascript,${encodeURIComponent(text)}`
/** The limit is below the minute for which a packet worker of the daemon may sleep. */
const run = (script: string, ...options: string[]) =>
  lab.run('node1', 'timeout', '-sKILL', '45', process.execPath, ...options, '--eval',
    `import(${JSON.stringify(moduleUrl(script))})`)

lab.test('a listener sees the whole change in the getters', async t => {
  const program = new Program(lab, 'node1')
  await program.run('open()')
  await program.run("overlay.attach('a').then(() => overlay.setVip('10.9.0.100', { backends: ['a'] }))")
  t.same(await program.run(`(async (seen = []) => {
    overlay.watch(() => seen.push([overlay.endpoints().length, overlay.vips()[0].backends.length]));
    await overlay.detach('a');
    return seen })()`), [[0, 0], [0, 0]])
  await program.run('overlay.close()')
  await program.kill()
})

lab.test("an error's stack includes the program's call", async t => {
  const { stdout } = await run(`${IMPORT} await using overlay = await ${OPEN}
    async function detachNothing() { await overlay.detach('none') }
    await detachNothing().catch(error => console.log(error.stack))`)
  t.match(stdout, /^NotFoundError: namespace "none" is not attached[^]*at detachNothing/)
})

lab.test('a listener of the exit event can read the counters', async t => {
  t.has(await run(`${IMPORT} const overlay = await ${OPEN}
    process.on('exit', () => console.log(overlay.counters().drops.unknown_vtep))
    process.exit()`), { code: 0, stdout: '0\n' })
})

lab.test('the process can end while a worker thread has an open overlay', async t => {
  const worker = moduleUrl(`${IMPORT} import { parentPort } from 'node:worker_threads'
    await ${OPEN}
    parentPort.postMessage('open')`)
  for (const ending of ['process.exit()', 'worker.terminate()']) {
    t.has(await run(`import { Worker } from 'node:worker_threads'
      const worker = new Worker(new URL(${JSON.stringify(worker)})).once('message', () => ${ending})`),
      { code: 0, stderr: '' }, ending)
  }
})

lab.test('a preloaded module that opens an overlay in every thread is refused', async t => {
  const preload = moduleUrl(`${IMPORT} process.env.DEPTH += 'x'
    if (process.env.DEPTH.endsWith('xxxx')) throw new Error('threads start each other')
    await ${OPEN}`)
  t.match(await run('', '--import', preload), { code: 1, stderr: /preloaded module .* isMainThread/ })
})
