// The seccomp filter of images is compiled once, and refuses the same calls in the first container and in later ones.
import { readFileSync, writeFileSync } from 'node:fs'
import { loadImage, makeRootfs } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'

const PROFILE = '/usr/share/containers/seccomp.json'
const lab = useLab({ nodes: 1, needs: { tools: ['podman', 'crun'], files: ['/bin/busybox', PROFILE] } })
const NODE = 'node1'
/** personality(2) needs no capability, so only the filter can refuse it. */
const PROBE = 'linux32 true && echo linux32; grep ^Seccomp: /proc/self/status'
const FILTERED = 'Seccomp:\t2'

let count = 0

/** @returns whether the container got a compiled filter, and what the probe prints in its process and in an exec */
async function probe(...options: string[]) {
  const name = `box${++count}`
  await lab.tapmesh(NODE, 'run', '-d', '--name', name, '--network', 'mynet', ...options, 'localhost/box:1', 'sh', '-c',
    `{ ${PROBE}; } >/partial 2>/dev/null; mv /partial /result; exec sleep 1000`)
  const { id } = await lab.task(NODE, name)
  const config = JSON.parse(readFileSync(lab.path(NODE, `/var/lib/tapmesh/tasks/${id}/config.json`), 'utf8'))
  const [own, exec] = (await lab.tapmesh(NODE, 'exec', name, 'sh', '-c',
    `until cat /result; do sleep 0.05; done 2>/dev/null; echo; { ${PROBE}; } 2>/dev/null`)).split('\n\n')
  await lab.client(NODE).removeTask(name, true)
  return { isReused: config.annotations !== undefined, own, exec }
}

const result = (isReused: boolean, ...lines: string[]) => {
  const output = [...lines, FILTERED].join('\n')
  return { isReused, own: output, exec: output }
}

/** The administrator's profile: the default one, in which a call needs CAP_SYS_TIME. */
function restrict(call: string): void {
  const profile = JSON.parse(readFileSync(PROFILE, 'utf8'))
  for (const rule of profile.syscalls) rule.names = rule.names.filter((name: string) => name !== call)
  profile.syscalls = profile.syscalls.filter(({ names }: { names: string[] }) => names.length > 0)
  profile.syscalls.push({ names: [call], action: 'SCMP_ACT_ALLOW', includes: { caps: ['CAP_SYS_TIME'] } })
  writeFileSync(lab.path(NODE, '/etc/containers/seccomp.json'), JSON.stringify(profile))
}

lab.test('the second container gets the filter of the first', async t => {
  await lab.createNetwork('mynet', [NODE])
  await makeRootfs(lab, NODE, '/run/box')
  await loadImage(lab, NODE, 'localhost/box:1', '/run/box', {})
  t.same([await probe(), await probe()], [result(false, 'linux32'), result(true, 'linux32')])
})

lab.test('a changed profile applies at once, and capabilities select the filter', async t => {
  restrict('personality')
  for (const isReused of [false, true]) {
    t.same(await probe('--cap-add', 'SYS_TIME'), result(isReused, 'linux32'))
    t.same(await probe(), result(isReused))
  }
})

lab.test('another crun compiles the filter again, and one that ignores the annotation still refuses', async t => {
  // It renames the annotation, so that the real crun does not know it, as before 0.18.
  await lab.sh(NODE, `cp "$(command -v crun)" /run/real-crun
    printf '%s\\n' '#!/bin/sh' 'sed -i s/seccomp_bpf_data/unknown/ "\${2%/crun}/config.json"' \\
      'exec /run/real-crun "$@"' >/run/old-crun
    chmod +x /run/old-crun; mount --bind /run/old-crun "$(command -v crun)"`)
  t.same([await probe(), await probe()], [result(false), result(true)])
  t.same(await probe('--cap-add', 'SYS_TIME'), result(false, 'linux32'))
  await lab.sh(NODE, 'umount -l "$(command -v crun)"')
})

lab.test('a profile that cannot be compiled starts no container', async t => {
  writeFileSync(lab.path(NODE, '/etc/containers/seccomp.json'), '{"defaultAction": "SCMP_ACT_NONE", "syscalls": []}')
  for (const attempt of ['first', 'second']) {
    const { code, stderr, stdout } = await lab.run(NODE, 'tapmesh', 'run', '--rm', '--network', 'mynet',
      'localhost/box:1',
      'echo', 'started')
    t.same([code === 0, stdout], [false, ''], attempt)
    t.match(stderr, /seccomp/)
  }
})
