// `docker cp` and `docker export` with the real docker CLI.
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { loadBox } from './box.ts'

const lab = useLab({ nodes: 1,
  needs: { dockerClients: true, tools: ['podman', 'crun', 'curl'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const SOCKET = '/run/tapmesh/docker.sock'
const PRELUDE = `export DOCKER_HOST=unix://${SOCKET} DOCKER_CONFIG=/run/docker-config
  docker() { ${DOCKER_CLIENTS.docker} "$@"; }; mkdir -p /run/copy; cd /run/copy; set -e`
const sh = async (script: string) => (await lab.sh(NODE, `${PRELUDE}\n${script}`)).trim()
const failure = (command: string) => sh(`if ${command} 2>&1; then echo succeeded; fi`)

lab.test('a container starts with the files that were copied into it, and keeps its results', async t => {
  await loadBox(lab, NODE, 'box:1', {})
  await sh(`mkdir -p tree/sub; seq 300000 >tree/sub/big; ln -s sub/big tree/link
    printf '#!/bin/sh\nwc -l </data/tree/link >/result' >program; chmod +x program
    docker create --name job -v data:/data box:1 /program
    docker cp program job:/; docker cp tree job:/data; docker start -a job`)
  t.equal(await sh('docker cp job:/result - | tar -xO'), '300000')
  t.equal(await sh('docker cp job:/data/tree/. back; diff -r --no-dereference tree back'), '')
  t.equal(await sh('docker cp -L job:/data/tree/link plain; cmp plain tree/sub/big'), '')
  t.equal(await sh('docker cp job:/ all; cat all/result'), '300000')
  t.equal(await sh('docker export job | tar -t | grep -E "^(result|data)"'), 'data/\nresult')
  t.match(await failure('docker cp job:/absent .'), 'Could not find the file /absent in container job')
  // The CLI rounds a duration, such as 0s, down to a whole second.
  const events = `docker events --since 0 --until $(date +%s.%N) --filter container=job --format '{{.Action}}'`
  t.match(await sh(`${events} | uniq | xargs`), /^create extract-to-dir .*die archive-path export$/)
})

lab.test('any legal name is copied in and out', async t => {
  await sh(String.raw`mkdir names; cd names; deep=$(printf '目录%.0s' {1..40}); mkdir -p $deep/$deep/$deep $'\377'
    echo 1 >$'é\nx'; echo 2 >$'è\nx'; echo 3 >$'\377/caf\351 +%41'; ln -s 文件 link
    for n in {1..300}; do echo $n >$deep/$deep/$deep/文件$n; done`)
  t.equal(await sh('docker cp names job:/; docker cp job:/names names2; diff -r --no-dereference names names2'), '')
  t.equal(await sh('docker cp job:/names - | docker cp - $(docker create box:1 true):/www'), '')
  t.equal(await sh(String.raw`docker cp job:/names/$'\377/caf\351 +%41' three; cat three`), '3')
  t.equal(await sh(String.raw`docker cp three job:/names/$'\377'; docker cp job:/names/$'\377/three' - | tar -xO`), '3')
})

lab.test('a running container sees a copy at once, and read-only mounts stay unchanged', async t => {
  await sh(
    `docker run -d --name live --user 1000:50 -v data:/data:ro --tmpfs /scratch -v /proc:/host/proc:ro box:1 sleep 1d
    docker cp -a program live:/www/new`,
  )
  t.equal(await sh('docker exec live stat -c "%u:%g %a" /www/new'), '1000:50 755')
  t.match(await failure('docker cp program live:/data'), 'read-only')
  t.match(await failure('docker cp program live:/scratch/'), '/scratch exists only in memory')
  t.match(await failure('docker cp program $(docker create --read-only box:1 true):/www'), 'read-only')
})

lab.test('neither ".." nor a symbolic link leads out of the container', async t => {
  await sh(`mkdir outside; echo host >outside/secret
    docker exec -u 0 live sh -ec 'mkdir -p /run/copy/outside; echo container >/run/copy/outside/secret
      ln -s /run/copy/outside /absolute; ln -s ${'../'.repeat(12)}run/copy/outside /relative'`)
  for (const path of ['/absolute', '/relative', `/${'../'.repeat(12)}run/copy/outside`]) {
    t.equal(await sh(`docker cp live:${path}/secret - | tar -xO`), 'container', path)
  }
  t.match(await failure('docker cp live:/host/proc/1/root/run/copy/outside/secret .'), 'Could not find')
  t.match(await failure('tar -cP ../copy/program | docker cp - live:/'), 'outside the destination')
  await sh(
    `ln -s /run/copy/outside door; tar -c --transform s,program,door/planted, door program | docker cp - live:/www`,
  )
  t.equal(await sh('docker exec live ls /run/copy/outside'), 'planted\nsecret')
  t.equal(await sh('ls outside'), 'secret')
})

lab.test('an interrupted copy leaves the old file, and does not block the container', async t => {
  const url = `--unix-socket ${SOCKET} 'http://docker/containers/job/archive?path=/data/tree'`
  await sh(`curl -s ${url} | head -c 1 || true
    directory=$(docker volume inspect -f '{{.Mountpoint}}' data)/tree/sub
    mkfifo upload; curl -s -T - ${url} <upload & exec 9>upload
    tar -cf whole -C tree sub/big; head -c 500000 whole >&9
    until ls -A $directory | grep -q tapmesh; do sleep 0.1; done; kill $!
    docker start -a job`)
  t.equal(await sh('docker exec live sh -c "ls -A /data/tree/sub; wc -l </data/tree/link"'), 'big\n300000')
})

lab.test('an archive needs no end marker, but its upload and its entries must be complete', async t => {
  const put = `curl -sf --unix-socket ${SOCKET} 'http://docker/containers/live/archive?path=/www'`
  await sh('printf one >first; printf two >second; tar -cf two.tar -b1 --format=ustar first second')
  // As Go's and Python's writers leave it when they are not closed.
  for (const length of [1539, 2048]) {
    await sh(`head -c ${length} two.tar >open.tar; docker cp - live:/www <open.tar`)
    t.equal(await sh('docker exec -u 0 live sh -c "cd /www; cat first second; rm first second"'), 'onetwo')
    t.equal(await sh(`docker cp $(docker create $(docker import open.tar) none):/second - | tar -xO`), 'two')
  }
  t.match(await failure('head -c 1538 two.tar | docker cp - live:/www'), 'truncated')
  t.match(await failure('head -c 1538 two.tar | docker import -'), 'truncated')

  await sh('docker save -o image.tar $(docker import two.tar)')
  t.match(await sh('head -c -1024 image.tar | docker load'), 'Loaded image ID')
  const layerEnd = `$(tar -tRf image.tar | sed -n '2s/^block \\([0-9]*\\).*/\\1/p')`
  t.match(await failure(`head -c $((512 * ${layerEnd})) image.tar | docker load`), 'truncated')

  const copies = `docker events --since 0 --until $(date +%s.%N) --filter event=extract-to-dir | wc -l`
  const before = await sh(copies)
  await sh(`docker exec -u 0 live rm /www/first; ${put} -T - <upload & exec 9>upload; head -c 1024 two.tar >&9
    until docker exec live test -e /www/first; do sleep 0.1; done; kill $!
    docker cp live:/www/first - >/dev/null`)
  t.equal(await sh(copies), before, 'an upload that is aborted between two entries is not reported as a copy')
})

lab.test('a client that stalls blocks neither a restart policy nor a removal', async t => {
  await sh(`docker run -d --name crash --restart always -v data:/data box:1 \
      sh -c 'until rm /exit; do sleep 0.2; done'
    mkfifo download; docker cp crash:/data - >download & reader=$!
    exec 8<download; head -c 1 <&8
    curl -s -T - --unix-socket ${SOCKET} 'http://docker/containers/job/archive?path=/data/tree' <upload &
    exec 9>upload; head -c 500000 whole >&9
    until docker exec live ls -A /data/tree/sub | grep -q tapmesh; do sleep 0.1; done
    docker exec -d crash touch /exit
    docker rm job
    until [ $(docker inspect -f '{{.RestartCount}}' crash) = 1 ]; do sleep 0.5; done
    cat <&8 >/dev/null; wait $reader || echo failed >result`)
  t.equal(await sh('cat result'), 'failed', 'the client learns that its archive is incomplete')
  t.equal(await sh('docker exec crash sh -c "ls -A /data/tree/sub; wc -l </data/tree/link"'), 'big\n300000')
})
