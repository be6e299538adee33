// Every command that writes or reads an archive fails, and reports why, when the disk fills or the input is cut at any
// offset. It leaves nothing that could pass for its result.
import type { Test } from 'tap'
import { soakSized } from '../../src/base/sizes.test-kit.ts'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'
import { loadBox } from './box.ts'

const lab = useLab({ nodes: 1, peers: 'cluster',
  needs: { dockerClients: true, tools: ['podman', 'crun', 'fallocate', 'ping'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const STATE = '/var/lib/tapmesh'
const OUT = '/run/archives/out'
const OFFSETS = 20
/** Those that are tried. Even and odd ones alternate, as cutInput() expects. */
const STEPS = soakSized([0, 3, 8, 11, 14, 19], Array.from({ length: OFFSETS }, (_, n) => n))
const PAGE_BYTES = 4096
const FILE_BYTES = 40_960
const FULL = /disk full|disk may be full|no space left on device/i
const UNCLEAR = /unexpected:|internal error|does not match/
/** `room DIRECTORY BYTES` fills a file system until that much is free, in whole pages. */
const PRELUDE = `export DOCKER_HOST=unix:///run/tapmesh/docker.sock DOCKER_CONFIG=/run/docker-config
  docker() { ${DOCKER_CLIENTS.docker} "$@"; }; mkdir -p /run/archives; cd /run/archives; set -e
  room() { fallocate -l $((($(stat -fc %a $1) - $2 / ${PAGE_BYTES}) * ${PAGE_BYTES})) $1/.ballast; }`

const sh = async (script: string) => (await lab.sh(NODE, `${PRELUDE}\n${script}`)).trim()
const sizeOf = async (file: string) => Number(await sh(`stat -c %s ${file}`))
/** From the first byte to the last. */
const offsetsIn = (sizeBytes: number): number[] => STEPS.map(n => Math.floor((sizeBytes - 1) * n / (OFFSETS - 1)))

type Fault = Readonly<{
  /** The scripts have the offset in $at. */
  offsets: readonly number[]
  before?: string
  after?: string
  message: RegExp
  /** Prints what the command must not change. */
  state?: string
}>

async function fails(t: Test, command: string, { after = '', before = '', message, offsets, state = ':' }: Fault) {
  const expected = await sh(state)
  const wrong: string[] = []
  for (const at of offsets) {
    const [errors, code, found] = (await sh(`at=${at}; ${before}
      code=0; { ${command}; } 2>&1 >/dev/null || code=$?; echo "|||$code|||"; ${after}
      ${state}`)).split('|||').map(part => part.trim())
    if (code !== '1' && code !== '2' || !message.test(errors) || UNCLEAR.test(errors)) {
      wrong.push(`at ${at}: exit code ${code}: ${errors}`)
    }
    if (found !== expected) wrong.push(`at ${at}: left ${found}`)
    if (at === offsets[STEPS.length / 2]) t.comment(errors)
  }
  t.same(wrong, [], command)
}

function fullDisk(directory: string, sizeBytes: number, state?: string): Fault {
  return { offsets: offsetsIn(sizeBytes), before: `room ${directory} $at`, after: `rm ${directory}/.ballast`,
    message: FULL, state }
}

/**
 * Half of the cuts are at block boundaries.
 * @param needsMarker also cut before and inside the end marker, which Docker's commands accept
 */
async function cutInput(file: string, state: string, needsMarker = false): Promise<Fault> {
  const sizeBytes = await sizeOf(file)
  const offsets = offsetsIn(sizeBytes).map((at, n) => n % 2 === 0 ? at - at % 512 : at)
  const boundaries = file.endsWith('.tar') ? [sizeBytes - 1024, sizeBytes - 512] : [sizeBytes - 4]
  return { offsets: [...offsets, ...needsMarker ? boundaries : []], before: `head -c $at ${file} >cut`, state,
    message: /truncated|input is empty|it is empty|does not look like a tar archive/ }
}

const VOLUMES = `ls ${STATE}/volumes`
const IMAGES = `docker images -aq --no-trunc | sort; ls -A ${STATE}/images/archives`

lab.test('the archives are complete on a disk with space', async t => {
  await lab.daemon(NODE, 'stop')
  await sh(`for name in ${OUT} ${STATE}/volumes ${STATE}/images; do
    mkdir -p $name; mount -t tmpfs -o size=32m none $name; done`)
  await lab.daemon(NODE, 'start')
  await loadBox(lab, NODE, 'box:1', {})
  await sh(`mkdir tree; for n in 1 2 3 4; do head -c ${FILE_BYTES} /dev/urandom >tree/$n; done
    tar -cf tree.tar -b1 -C tree .; head -c 100000 /dev/urandom | tapmesh secret create ballast -
    tapmesh volume import data tree.tar; tapmesh image import tree.tar tree:1
    docker create --name idle -v data:/data -v target:/target box:1 true
    tapmesh volume export -o volume data; tapmesh image save -o image.tar tree:1; tapmesh backup backup.tgz
    tapmesh report -o report.tgz; docker export -o container.tar idle
    blocks=$(tar -tRf volume | sed -n 's/^block \\(.*\\): .. Block of NULs.*/\\1/p')
    head -c $(((blocks + 2) * 512)) volume >volume.tar`)
  t.equal(await sh('tapmesh volume import copy volume.tar; tapmesh volume rm copy'), 'copy\ncopy',
    'without its padding')
})

/** The sizes of a backup and a report vary, so their last bytes are not certain to be written. */
for (const [command, option, file, slackBytes] of [
  ['tapmesh backup', '', 'backup.tgz', 200],
  ['tapmesh report', '-o', 'report.tgz', 200],
  ['tapmesh volume export data', '-o', 'volume', 0],
  ['tapmesh image save tree:1', '-o', 'image.tar', 0],
] as const) {
  lab.test(`${command} fails when its output fills the disk`, async t => {
    await sh(`echo previous >${OUT}/file`)
    const fault = fullDisk(OUT, await sizeOf(file) - slackBytes, `ls -A ${OUT}; cat ${OUT}/file`)
    await fails(t, `${command} ${option} ${OUT}/file`, fault)
    // With these bytes in front, a page ends exactly at the offset.
    const before = `head -c $((${PAGE_BYTES} - at % ${PAGE_BYTES})) /dev/zero >${OUT}/stdout; ${fault.before}`
    await fails(t, `${command} ${option} - >>${OUT}/stdout`, { ...fault, before,
      after: `${fault.after} ${OUT}/stdout` })
  })
}

lab.test('a capture fails when its output fills the disk', async t => {
  await lab.createNetwork('mynet', [NODE])
  await lab.runTask(NODE, 'quiet', 'mynet', 'sleep', '1d')
  await lab.runTask(NODE, 'noisy', 'mynet', 'ping', '-q', '-i', '0.002', 'quiet')
  const fault = { ...fullDisk(OUT, OFFSETS * PAGE_BYTES), after: `rm ${OUT}/.ballast ${OUT}/packets` }
  await fails(t, `tapmesh capture --hop all -w ${OUT}/packets`, fault)
  await fails(t, `tapmesh capture --hop all -w - >${OUT}/packets`, fault)
  await sh('tapmesh rm -f noisy quiet')
  const flood = lab.start(NODE, 'ping', '-q', '-i', '0.002', '-s', '1400', '127.0.0.1')
  await fails(t, `tapmesh capture -i lo -w ${OUT}/packets icmp`, fault)
  await flood.stop()
})

lab.test('docker export and cp fail when their output fills the disk', async t => {
  await fails(t, `docker export -o ${OUT}/file idle`, fullDisk(OUT, await sizeOf('container.tar'), `cat ${OUT}/file`))
  const fault = fullDisk(OUT, 4 * FILE_BYTES)
  await fails(t, `docker cp -q idle:/data ${OUT}/data`, { ...fault, after: `${fault.after}; rm -rf ${OUT}/data` })
})

lab.test('a volume is imported completely, or not at all', async t => {
  const command = 'tapmesh volume import copy'
  await fails(t, `${command} <cut`, await cutInput('volume.tar', VOLUMES, true))
  const fault = fullDisk(`${STATE}/volumes`, 4 * FILE_BYTES + 1, VOLUMES)
  const before = `until [ -z "$(ls ${STATE}/volumes/.work)" ]; do sleep 0.1; done; ${fault.before}`
  await fails(t, `${command} volume.tar`, { ...fault, before })
})

lab.test('docker cp into a container leaves only whole files', async t => {
  const target = `${STATE}/volumes/target/_data`
  const partial = `for name in $(ls -A ${target}); do cmp tree/$name ${target}/$name 2>&1 || :; done; rm -f ${target}/*`
  await fails(t, 'docker cp - idle:/target <cut', await cutInput('tree.tar', partial))
  await fails(t, 'docker cp -q tree/. idle:/target', fullDisk(`${STATE}/volumes`, 4 * FILE_BYTES, partial))
})

lab.test('an image is saved, loaded and imported completely, or not at all', async t => {
  const store = `${STATE}/images`
  const saving = fullDisk(store, await sizeOf('image.tar'), IMAGES)
  for (const program of ['tapmesh image', 'docker']) await fails(t, `${program} save tree:1`, saving)
  await sh('docker rmi tree:1')
  // An upload is on the disk while its layer is unpacked.
  const [unpacking, uploading] = [1, 2].map(copies => fullDisk(store, copies * 4 * FILE_BYTES, IMAGES))
  await fails(t, 'tapmesh image load -i image.tar', unpacking)
  await fails(t, 'tapmesh image load <image.tar', { ...fullDisk(OUT, await sizeOf('image.tar'), `${IMAGES} ${OUT}`),
    before: `export TMPDIR=${OUT}; room ${OUT} $at` })
  await fails(t, 'docker load -i image.tar', uploading)
  for (const program of ['tapmesh image', 'docker']) {
    await fails(t, `${program} import tree.tar tree:2`, uploading)
    await fails(t, `${program} import - tree:2 <cut`, await cutInput('tree.tar', IMAGES))
    await fails(t, `cat cut | ${program} load`, await cutInput('image.tar', IMAGES))
  }
  for (const name of ['10:30.tar', 'caf\\351.tar']) {
    t.match(await sh(`name=$(printf '${name}'); cp image.tar "$name"; tapmesh image load -i "$name"`), 'tree:1', name)
  }
})

lab.test('a backup is restored completely, or not at all', async t => {
  const directory = '/run/archives/restored'
  await sh(`mkdir ${directory}; mount -t tmpfs -o size=32m none ${directory}
    echo '{ node: { name: ${NODE} }, paths: { state: ${directory}/state, run: ${directory}/run } }' >other.yaml`)
  const command = 'tapmesh restore --force --config other.yaml'
  await sh(`${command} backup.tgz 2>&1`)
  const files = `find ${directory}/state -type f -exec cksum {} + | sort`
  await fails(t, `${command} - <cut`, await cutInput('backup.tgz', files, true))
  // It needs room for the archive and for the checked copy of it.
  const sizeBytes = Number(await sh('tar -xzOf backup.tgz | wc -c'))
  await fails(t, `${command} backup.tgz`, fullDisk(directory, 2 * sizeBytes, files))
})

lab.test('a download fails when the daemon stops', async t => {
  const commands = ['docker export second', 'docker cp idle:/bin -', 'docker save box:1', 'tapmesh image save box:1']
  await sh('docker create --name second box:1 true') // a container has one copy at a time
  const downloads = commands.map((command, n) =>
    sh(`{ ${command} 2>/dev/null && echo succeeded >&3 || echo failed >&3; } 3>result${n} |
      { head -c 1 >started${n}; until [ -e stopped ]; do sleep 0.1; done; cat >/dev/null; }; cat result${n}`)
  )
  await until('the downloads', async () => await sh('cat started? 2>/dev/null | wc -c') === String(commands.length))
  // The clients go on reading while the daemon still serves its open connections.
  const stopping = lab.daemon(NODE, 'stop')
  await sh('while docker version >/dev/null 2>&1; do :; done; touch stopped')
  await stopping
  t.same(await Promise.all(downloads), commands.map(() => 'failed'))
  await lab.daemon(NODE, 'start')
})
