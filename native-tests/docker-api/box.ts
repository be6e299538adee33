// The lab and the image that the tests of the socket in tasks share.
import { writeFileSync } from 'node:fs'
import { loadImage, makeRootfs } from '../harness/images.ts'
import { type Lab, useLab } from '../harness/lab.ts'

export const DOCKER_SOCKET = '/var/run/docker.sock'
export const SOCKET_MOUNT = { type: 'bind', source: DOCKER_SOCKET, target: DOCKER_SOCKET } as const
/** With the host's /usr, a box has curl and the C library. */
export const USR_MOUNT = { type: 'bind', source: '/usr', target: '/usr', readOnly: true } as const
export const BOX_ROOT = '/run/box'

export const useSocketLab = (): Lab => useLab({ nodes: 2, peers: 'cluster',
  needs: { dockerClients: true, tools: ['podman', 'crun', 'curl', 'python3'], files: ['/bin/busybox'] } })

/** Loads busybox as an image with these settings, and `script` as /run.sh. As in Debian's and Alpine's, /var/run is a link. */
export async function loadBox(lab: Lab, node: string, name: string, settings: object, script = ''): Promise<void> {
  await makeRootfs(lab, node, BOX_ROOT)
  await lab.sh(node, `cd ${BOX_ROOT}; mkdir run var www; ln -s /run var/run; ln -s usr/lib usr/lib64 .`)
  writeFileSync(lab.path(node, `${BOX_ROOT}/run.sh`), script)
  await loadImage(lab, node, name, BOX_ROOT, settings)
}
