// Small substitutes for popular images, under the same names, built on a lab host: busybox plus programs that imitate
// those of each image (stacks/programs).
import { podmanWords } from '../harness/images.ts'
import type { Lab } from '../harness/lab.ts'

const HERE = import.meta.dirname
const PODMAN = podmanWords.join(' ')

const serve = (port: number, page: string) => ['serve', String(port), `${page}-page`]
const redis = { Cmd: ['redis-server'], Volumes: { '/data': {} }, WorkingDir: '/data' }
const postgres = { Cmd: ['postgres'], Volumes: { '/var/lib/postgresql/data': {} }, StopSignal: 'SIGINT' }
const prometheus = { Entrypoint: serve(9090, 'prometheus'), Volumes: { '/prometheus': {} }, WorkingDir: '/prometheus', User: 'nobody' }

/** The configuration of each image. */
const IMAGES = {
  'alpine': { Cmd: ['/bin/sh'] },
  'busybox:1.28.3': { Cmd: ['sh'] },
  'containous/whoami': { Entrypoint: serve(80, 'whoami') },
  'jwilder/whoami': { Cmd: serve(8000, 'whoami'), Env: ['STYLE=jwilder'] },
  'mongo': { Cmd: ['mongod'], Volumes: { '/data/db': {}, '/data/configdb': {} } },
  'nginx': { Cmd: ['nginx', '-g', 'daemon off;'], StopSignal: 'SIGQUIT' },
  'postgres:16-alpine': postgres,
  'postgres:9.4': postgres,
  'redis:7-alpine': redis,
  'redis:alpine': redis,
  'prom/node-exporter:v1.8.2': { Entrypoint: ['node_exporter'], User: 'nobody' },
  'prom/prometheus:v2.53.0': prometheus,
  'prom/prometheus:v2.54.0': prometheus,
  'grafana/grafana:11.1.0': { Entrypoint: serve(3000, 'grafana'), User: '472' },
  'shop/web:1.0': { Cmd: serve(80, 'shop'), Env: ['SHOP_VERSION=1.0'] },
  'shop/web:1.1': { Cmd: serve(80, 'shop'), Env: ['SHOP_VERSION=1.1'] },
  'voting/vote:before': { Cmd: serve(80, 'vote'), Env: ['QUESTION=Cats vs Dogs!'] },
  'voting/vote:after': { Cmd: serve(80, 'vote'), Env: ['QUESTION=Tea vs Coffee!'] },
  'voting/result:before': { Cmd: serve(80, 'result') },
  'voting/worker': { Cmd: ['worker'] },
}

/** Builds all the images on `host`, and pushes them to the lab's registry. */
export async function pushPublishedImages(lab: Lab, host: string): Promise<void> {
  await lab.sh(host, `
    mkdir /run/base; cd /run/base; mkdir -p bin etc tmp data/db usr/bin usr/local/bin usr/share/nginx/html usr/share/packages
    chmod 1777 tmp
    cp /bin/busybox bin; chroot . /bin/busybox --install -s /bin
    cp ${HERE}/stacks/programs/* usr/local/bin; mv usr/local/bin/drill usr/share/packages
    printf 'root:x:0:0::/root:/bin/sh\\npostgres:x:70:70::/var/lib/postgresql:/bin/sh\\nnobody:x:65534:65534::/:/bin/false\\n' >etc/passwd
    printf 'root:x:0:\\npostgres:x:70:\\nnobody:x:65534:\\n' >etc/group
    echo '<title>Welcome to nginx!</title>' >usr/share/nginx/html/index.html
    tar -cf /run/base.tar .
    ${PODMAN} import -q -c 'ENV PATH=/usr/local/bin:/usr/bin:/bin' /run/base.tar registry:5000/base
    ${PODMAN} push -q registry:5000/base
    rm -r /run/base /run/base.tar
    python3 ${HERE}/push-variants.py http://192.168.56.1:5000 base <<'JSON'\n${JSON.stringify(IMAGES)}\nJSON`)
}
