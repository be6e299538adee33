// The container of a task as tools see it: ps, inspect, exec, cp, and other containers that join its network.
import { BOX, FULL } from '../images.ts'
import type { Side } from '../side.ts'

async function views(side: Side, id: string): Promise<void> {
  await side.prints('ps',
    `docker ps -f id=${id} --format '{{.Names}} {{.Image}} {{.Command}} {{.State}} {{.Networks}}'`)
  await side.prints('exposed ports in ps', `docker ps -f id=${id} --format {{.Ports}}`)
  for (const filter of ['label=from=image', 'expose=8080', 'health=healthy', `ancestor=${FULL}`, 'network=shared']) {
    await side.prints(`ps with ${filter}`, `docker ps -q -f ${filter} | wc -l`)
  }
  const { Args, Config, LogPath, Mounts, Name, NetworkSettings, Path, State } = await side.get(`containers/${id}/json`)
  side.check('name', Name)
  side.check('process', [Path, ...Args])
  for (const key of ['Entrypoint', 'Cmd', 'User', 'WorkingDir', 'StopSignal']) {
    side.check(`Config.${key}`, Config[key] ?? null)
  }
  const labels = Object.entries(Config.Labels)
  side.check('Config.Labels', Object.fromEntries(labels.filter(([key]) => !key.startsWith('tapmesh.'))))
  side.check('labels of tapmesh', labels.map(([key]) => key).filter(key => key.startsWith('tapmesh.')).join() || 'none')
  side.check('Config.ExposedPorts', Object.keys(Config.ExposedPorts ?? {}))
  side.check('Config.Env', Config.Env.toSorted())
  side.check('state', [State.Status, State.Running, State.Pid > 0, State.Health.Status, State.Health.FailingStreak])
  side.check('health log',
    State.Health.Log?.slice(-1).map(({ ExitCode, Output }: any) => `${ExitCode} ${Output}`) ?? null)
  side.check('mounts', Mounts.map(({ Destination, Driver, RW, Type }: any) => ({ Destination, Driver, RW, Type })))
  side.check('LogPath is set', Boolean(LogPath))
  side.check('SandboxKey is set', Boolean(NetworkSettings.SandboxKey))
  const [task] = await side.running('full')
  const { IPAddress, IPPrefixLen } = NetworkSettings.Networks.shared
  side.check('the task has the ID and address of its container', [task!.Status.ContainerStatus?.ContainerID === id,
    task!.NetworksAttachments?.[0]?.Addresses[0] === `${IPAddress}/${IPPrefixLen}`].join())
}

async function commands(side: Side, id: string): Promise<void> {
  await side.exits('exit code of exec', `docker exec ${id} sh -c 'exit 7'`)
  await side.exits('exec of a missing program', `docker exec ${id} nothing`)
  await side.exits('exec of a file that is not executable', `docker exec ${id} /etc/passwd`)
  await side.prints('options of exec', `docker exec -u root -w /tmp -e A=1 ${id} sh -c 'id -u; pwd; echo $A $KEPT'`)
  await side.prints('stdin of exec', `echo with | docker exec -i ${id} cat; echo without | docker exec ${id} cat`)
  await side.prints('logs', `docker logs ${id}`)
  await side.prints('copy from a task', `docker cp ${id}:/data/file - | tar -xO`)
  const archive = 'tar -C /usr/share/common-licenses -b 1 -c GPL-3'
  await side.prints('copy to a task', `${archive} | docker cp - ${id}:/tmp; docker exec ${id} ls /tmp`)
  await side.exits('archive without its end marker', `${archive} | head -c -1024 | docker cp - ${id}:/tmp`)
  await side.exits('archive that ends inside a file', `head -c 2000 <(${archive}) | docker cp - ${id}:/tmp`)
  await side.exits('empty archive', `docker cp - ${id}:/tmp`)
  await side.exits('removal of a running container', `docker rm ${id}`)
}

async function guests(side: Side, id: string): Promise<void> {
  const run = `docker run --rm --network container:${id} ${BOX}`
  const view = "sh -c 'hostname; ip -o -4 address | cut -d/ -f1; cat /etc/hosts /etc/resolv.conf'"
  await side.exits("a guest has its owner's addresses, hostname and files",
    `guest=$(${run} ${view}); [[ $guest == "$(docker exec ${id} ${view})" ]]`)
  await side.prints('a guest resolves the names of its owner', `${run} nslookup -type=a full | grep -c ^Name`)
  await side.exits('a guest with a published port', `docker run --rm --network container:${id} -p 80 ${BOX} true`)
  await side.exits('a guest of an unknown container', `docker run --rm --network container:nothing ${BOX} true`)
  await side.prints('network modes none and host', `docker run --rm --network none ${BOX} ip -o -4 a | wc -l
    docker run --rm --network host ${BOX} hostname`)
  await side.exits('run of a missing program', `docker run --rm ${BOX} nothing`)
}

export async function scenario(side: Side): Promise<void> {
  await side.sh(`docker network create -d overlay --attachable shared
    create --name full --constraint node.hostname==node1 --network shared --container-label own=1 --env A=0 \
      --restart-condition none ${FULL}`)
  const id = (await side.running('full'))[0]!.Status.ContainerStatus!.ContainerID!
  await views(side, id)
  await Promise.all([commands(side, id), guests(side, id)])
  await side.prints('stop signal of the image', `docker stop ${id} >/dev/null; docker service logs --raw full`)
  await side.remove('full')
  await side.sh('docker network rm shared')
  await side.exits('a service on the network bridge', `echo '{version: "3.8", services: {a: {image: "${BOX}",
    deploy: {replicas: 0}}}, networks: {default: {external: true, name: bridge}}}' | deploy bridged
    docker stack rm bridged`)
}
