// The images that both sides load.
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { makeRootfs } from '../harness/images.ts'
import type { Lab } from '../harness/lab.ts'
import type { Side } from './side.ts'

/** A web server that stops at once. */
export const BOX = 'localhost/box:1'
export const NEXT_BOX = 'localhost/box:2'
/** Sets everything that an image can. */
export const FULL = 'localhost/full:1'

const SERVER = { Cmd: ['httpd', '-f', '-h', '/www'], StopSignal: 'SIGKILL' }
const SETTINGS = {
  [BOX]: { ...SERVER, Env: ['PATH=/bin', 'VERSION=1'] },
  [NEXT_BOX]: { ...SERVER, Env: ['PATH=/bin', 'VERSION=2'] },
  [FULL]: {
    Entrypoint: ['/entry'],
    Cmd: ['a', 'b'],
    Env: ['PATH=/bin', 'KEPT=image', 'REPLACED=image', 'UNSET=image'],
    User: 'web',
    WorkingDir: '/www',
    Labels: { from: 'image' },
    ExposedPorts: { '8080/tcp': {} },
    Volumes: { '/data': {} },
    StopSignal: 'SIGUSR1',
    Healthcheck: { Test: ['CMD-SHELL', 'echo fine'], Interval: 2e9 },
  },
}
const DIRECTORY = '/run/images'

/** @returns the path of the archive, in the format of `docker save` */
export async function writeImages(lab: Lab): Promise<string> {
  await makeRootfs(lab, 'client', `${DIRECTORY}/root`)
  await lab.sh('client', `cd ${DIRECTORY}/root; mkdir etc www data root; mkdir -m 1777 tmp
    ln -s usr/lib usr/lib64 . # for the programs of a mounted /usr
    printf '%s\\n' root:x:0:0::/root:/bin/sh web:x:1000:1001::/www:/bin/sh >etc/passwd
    printf '%s\\n' root:x:0: web:x:1001: staff:x:50:web >etc/group
    echo page >www/index.html; echo seed >data/file; chown -R 1000:1001 data; chmod 750 data
    printf '%s\\n' '#!/bin/sh' 'echo "started with $*"' 'trap "echo got USR1; exit" USR1' 'sleep 1d & wait' >entry
    chmod +x entry; tar -cf ../layer.tar .`)
  const directory = lab.path('client', DIRECTORY)
  const layer = createHash('sha256').update(readFileSync(`${directory}/layer.tar`)).digest('hex')
  const manifest = Object.entries(SETTINGS).map(([name, config], index) => {
    const rootfs = { type: 'layers', diff_ids: [`sha256:${layer}`] }
    writeFileSync(`${directory}/${index}.json`, JSON.stringify({ architecture: 'amd64', os: 'linux', config, rootfs }))
    return { Config: `${index}.json`, RepoTags: [name], Layers: ['layer.tar'] }
  })
  writeFileSync(`${directory}/manifest.json`, JSON.stringify(manifest))
  await lab.sh('client', `cd ${DIRECTORY}; tar -cf images.tar *.json layer.tar`)
  return `${directory}/images.tar`
}

/** Gives every node the image of servers/: the users and directories that servers expect, for a mounted /usr. */
export async function importServerImage(side: Side): Promise<void> {
  const root = `${DIRECTORY}/server`
  await makeRootfs(side.lab, 'client', root)
  await side.lab.sh('client',
    `cd ${root}; mkdir -p etc www run var/{empty,cache/samba,log/samba,lib/{nginx,samba/private}}
    mkdir -m 1777 tmp; ln -s usr/{lib,lib64,sbin} .; ln -s /run var/run; ln -s /usr/bin/bash bin
    printf '%s\\n' root:x:0:0::/:/bin/sh ftp:x:21:21::/www:/bin/sh nobody:x:65534:65534::/:/bin/sh >etc/passwd
    printf '%s\\n' root:x:0: ftp:x:21: nogroup:x:65534: >etc/group
    echo page >www/index.html; tar -cf ../server.tar .`)
  await side.sh(`for node in ${side.lab.nodes.join(' ')}; do
    on $node docker import --change 'ENV PATH=/usr/sbin:/usr/bin:/bin' --change 'STOPSIGNAL SIGKILL' \
      ${side.lab.path('client', `${root}.tar`)} localhost/server:1; done`)
}
