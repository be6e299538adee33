// Test images, built from busybox on a lab host. Nothing is downloaded.
import type { Lab } from './lab.ts'

/** podman as a user runs it on that host, with a store separate from the daemon's. */
const PODMAN = 'podman --root /run/made/store --runroot /run/made/run --storage-driver overlay --log-level error'

type ImageOptions = Readonly<{
  /** The text after "Hostname: " in the web page that the image's default command serves. */
  word?: string
  /** As in a Dockerfile: "ENV A=b". */
  changes?: readonly string[]
  /** Instructions that only `podman build` has: "HEALTHCHECK CMD true". */
  more?: readonly string[]
  architecture?: string
  /** The number of incompressible bytes to add. */
  ballast?: number
}>

/** Builds an image on `host` and pushes it to the lab's registry. */
export async function pushImage(lab: Lab, host: string, name: string,
  { architecture, ballast = 0, changes = [], more = [], word = name }: ImageOptions = {}): Promise<void> {
  const all = ['CMD ["httpd","-f","-h","/www"]', ...changes].map(change => `-c '${change}'`).join(' ')
  const arch = architecture === undefined ? '' : `--arch ${architecture}` // podman 3 lacks this option
  await lab.sh(host, `
    at=$(mktemp -d /run/image.XXXXXX); cd "$at"; mkdir -p root/bin root/etc root/www root/tmp root/data
    cp /bin/busybox root/bin; chroot root /bin/busybox --install -s /bin
    printf 'root:x:0:0::/root:/bin/sh\\nweb:x:1000:1000::/home/web:/bin/sh\\n' >root/etc/passwd
    printf 'root:x:0:\\nweb:x:1000:\\n' >root/etc/group
    echo 'Hostname: ${word}' >root/www/index.html; echo first >root/data/file
    head -c ${ballast} /dev/urandom >root/ballast
    tar -C root -cf root.tar .
    ${PODMAN} import -q ${arch} ${all} root.tar registry:5000/${name}
    printf '%s\\n' 'FROM registry:5000/${name}' ${more.map(line => `'${line}'`).join(' ')} >Dockerfile
    ${more.length === 0 ? '' : `${PODMAN} build -q --pull-never --format docker -t registry:5000/${name} .`}
    ${PODMAN} push -q registry:5000/${name}
    cd /; rm -r "$at"`)
}

/** Creates a root file system that holds only busybox, in place of whatever is at `path`. */
export async function makeRootfs(lab: Lab, host: string, path: string): Promise<void> {
  await lab.sh(host, `rm -rf ${path}; mkdir -p ${path}/bin; cp /bin/busybox ${path}/bin
    chroot ${path} /bin/busybox --install -s /bin`)
}

/** Loads the directory `root` into the daemon of `host` as an image, without a registry. @returns what the CLI prints */
export async function loadImage(lab: Lab, host: string, name: string, root: string, settings: object): Promise<string> {
  const config = { architecture: process.arch === 'x64' ? 'amd64' : process.arch, os: 'linux',
    config: settings, rootfs: { type: 'layers', diff_ids: ['sha256:%s'] } }
  const manifest = [{ Config: 'config.json', RepoTags: [name], Layers: ['layer.tar'] }]
  // The format of `docker save`.
  return lab.sh(host, `cd "$(mktemp -d /run/image.XXXXXX)"; tar -C ${root} -cf layer.tar .
    printf '${JSON.stringify(config)}' "$(sha256sum <layer.tar | cut -d' ' -f1)" >config.json
    echo '${JSON.stringify(manifest)}' >manifest.json
    tar -cf image.tar manifest.json config.json layer.tar
    tapmesh image load -i image.tar; rm -r "$PWD"`)
}

export const podmanWords: readonly string[] = PODMAN.split(' ')
