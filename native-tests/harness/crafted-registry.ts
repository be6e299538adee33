// A read-only registry whose images are put together byte by byte, for what podman does not build: several
// platforms, OCI images with a health check, special files. Images below private/ need a login.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { createServer } from 'node:http'
import type { Lab } from './lab.ts'
import { until } from './wait.ts'

const [ADDRESS, PORT] = ['192.168.56.1', 5003]
export const REGISTRY = `${ADDRESS}:${PORT}`
export const [USER, PASSWORD] = ['joe', 'correct-horse']
export const AUTH = Buffer.from(`${USER}:${PASSWORD}`).toString('base64')

/** Starts it on the client. @returns the digest of each "NAME:TAG" */
export async function startCraftedRegistry(lab: Lab): Promise<Record<string, string>> {
  const server = lab.start('client', process.execPath, import.meta.filename)
  for (const node of lab.nodes) {
    await lab.sh(node, `mkdir -p /etc/containers/registries.conf.d
      cd /etc/containers/registries.conf.d
      printf '[[registry]]\\nlocation = "${REGISTRY}"\\ninsecure = true\\n' >crafted.conf`)
  }
  await until('the registry listens', () => server.stdout.endsWith('\n'))
  return JSON.parse(server.stdout) as Record<string, string>
}

const TYPES = {
  oci: {
    list: 'application/vnd.oci.image.index.v1+json', manifest: 'application/vnd.oci.image.manifest.v1+json',
    config: 'application/vnd.oci.image.config.v1+json', layer: 'application/vnd.oci.image.layer.v1.tar',
  },
  docker: {
    list: 'application/vnd.docker.distribution.manifest.list.v2+json',
    manifest: 'application/vnd.docker.distribution.manifest.v2+json',
    config: 'application/vnd.docker.container.image.v1+json',
    layer: 'application/vnd.docker.image.rootfs.diff.tar.gzip',
  },
} as const

type Format = keyof typeof TYPES
type Descriptor = Readonly<{ mediaType: string; digest: string; size: number }>

const blobs = new Map<string, Readonly<{ bytes: Buffer; mediaType: string }>>()

function put(content: Buffer | object, mediaType: string): Descriptor {
  const bytes = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content))
  const digest = `sha256:${createHash('sha256').update(bytes).digest('hex')}`
  blobs.set(digest, { bytes, mediaType })
  return { mediaType, digest, size: bytes.length }
}

/** The tar archive of what `script` creates in an empty directory. */
function layerOf(script: string): Buffer {
  return execFileSync('sh', ['-ec', `at=$(mktemp -d); cd "$at"; chmod 755 .; ${script}; tar -c .; rm -r "$at"`],
    { maxBuffer: 64 << 20 })
}

function makeImages(): Record<string, string> {
  const base = layerOf(`mkdir bin etc tmp; cp /bin/busybox bin; chroot . /bin/busybox --install -s /bin
    echo web:x:1000:1000::/:/bin/sh >etc/passwd`)
  const image = (format: Format, config: object, { architecture = HOST, more = [] as Buffer[] } = {}) => {
    const types = TYPES[format]
    const layers = [base, ...more].map(tar => put(tar, types.layer))
    const platform = { architecture, os: 'linux' }
    return { platform, ...put({ schemaVersion: 2, mediaType: types.manifest, layers, config: put({
      ...platform, config: { Env: ['PATH=/bin'], Cmd: ['sleep', '1000'], ...config },
      rootfs: { type: 'layers', diff_ids: layers.map(({ digest }) => digest) },
    }, types.config) }, types.manifest) }
  }
  const single = (format: Format, architecture = HOST) => image(format, { Labels: { format } }, { architecture })
  const list = (format: Format) => put({ schemaVersion: 2, mediaType: TYPES[format].list,
    manifests: [single(format, 's390x'), single(format)] }, TYPES[format].list)
  const checked = (format: Format, test: string) =>
    image(format, { Healthcheck: { Test: ['CMD-SHELL', test], Interval: 1e8, Retries: 1 } })
  const images: Record<string, Descriptor> = {
    'plain:1': image('oci', {}), 'plain:2': image('oci', {}),
    'multi-oci:1': list('oci'), 'multi-docker:1': list('docker'), 'mirrored:1': single('oci'),
    'checked-oci:1': checked('oci', 'echo checked; test -e /tmp/up'),
    'long-check:1': checked('docker', `true #${'x'.repeat(5000)}`),
    'fifo:1': image('oci', { User: 'web' }, { more: [layerOf('mkdir etc; mkfifo etc/group')] }),
    'device:1': image('oci', {}, { more: [layerOf('mkdir data; mknod zero c 1 5; mknod data/zero c 1 5')] }),
    ...Object.fromEntries(['1', '2', '3'].map(tag => [`private/app:${tag}`, image('oci', { Labels: { tag } })])),
  }
  return Object.fromEntries(Object.entries(images).map(([name, { digest }]) => [name, digest]))
}

const HOST: string = process.arch === 'x64' ? 'amd64' : process.arch

if (import.meta.main) {
  const digests = makeImages()
  createServer(({ headers, url = '' }, response) => {
    const [, name = '', reference = ''] = /^\/v2\/(.+)\/(?:manifests|blobs)\/(.+)$/.exec(url) ?? []
    const refuse = (status: number, code: string, message: string): void => void response
      .writeHead(status, { 'content-type': 'application/json', 'www-authenticate': 'Basic realm="lab"' })
      .end(JSON.stringify({ errors: [{ code, message }] }))
    if ((name === '' || name.startsWith('private/')) && headers.authorization !== `Basic ${AUTH}`) {
      return refuse(401, 'UNAUTHORIZED', 'authentication required')
    }
    if (name === '') return void response.end('{}')
    const digest = digests[`${name}:${reference}`] ?? reference
    const blob = blobs.get(digest)
    if (blob === undefined) return refuse(404, 'MANIFEST_UNKNOWN', 'manifest unknown')
    response.writeHead(200, { 'content-type': blob.mediaType, 'docker-content-digest': digest }).end(blob.bytes)
  }).listen(PORT, ADDRESS, () => console.log(JSON.stringify(digests)))
}
