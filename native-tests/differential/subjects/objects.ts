// Networks, secrets, configs and volumes: how they are created, listed, protected while in use, and removed.
import { BOX } from '../images.ts'
import type { Side } from '../side.ts'

async function networks(side: Side): Promise<void> {
  await side.sh(`docker network create -d overlay --subnet 10.20.0.0/24 --label tier=a plain
    docker network create -d overlay --attachable --internal --opt encrypted closed`)
  const { Attachable, Driver, Internal, IPAM, Labels, Scope } = await side.get('networks/plain')
  side.check('defaults of an overlay', { Attachable, Driver, Internal, Labels, Scope })
  side.check('subnet and gateway', IPAM.Config)
  await side.prints('options of an overlay',
    `docker network inspect -f '{{.Attachable}} {{.Internal}} {{range $k, $_ := .Options}}{{$k}} {{end}}' closed \
      | xargs -n 1 | grep -v vxlanid`)
  await side.prints('networks by label',
    'docker network ls -f label=tier=a --format "{{.Name}} {{.Driver}} {{.Scope}}"')
  await side.prints('networks on a worker without tasks',
    'on node2 docker network ls -f name=plain --format {{.Name}} | wc -l')
  await side.exits('duplicate network', 'docker network create -d overlay plain')
  await side.exits('invalid subnet', 'docker network create -d overlay --subnet 10.20.0.0/33 bad')
  await side.exits('overlay on a worker', 'on node2 docker network create -d overlay bad')
  await side.exits('container on a network that is not attachable', `docker run --rm --network plain ${BOX} true`)
  await side.exits('overlay with an address range',
    'docker network create -d overlay --subnet 10.21.0.0/24 --ip-range 10.21.0.128/25 ranged; docker network rm ranged')
  await side.exits('removal of an unknown network', 'docker network rm nothing')
}

async function predefinedNetworks(side: Side): Promise<void> {
  const names = 'bridge host ingress none'
  await side.prints('predefined networks',
    `docker network ls --format '{{.Name}} {{.Driver}} {{.Scope}}' | grep -E '^(${names.replaceAll(' ', '|')}) '`)
  await side.prints('fields of the predefined networks',
    `docker network inspect -f '{{.Name}} {{.Driver}} {{.Scope}} {{.Ingress}} {{.Attachable}} {{.Labels}}' ${names}`)
  side.check('subnet of the ingress network', (await side.get('networks/ingress')).IPAM.Config)
  for (const name of ['bridge', 'host', 'none']) await side.exits(`removal of ${name}`, `docker network rm ${name}`)
}

async function secretsAndConfigs(side: Side): Promise<void> {
  for (const kind of ['secret', 'config']) {
    await side.sh(
      `echo text | docker ${kind} create --label tier=a first -; echo more | docker ${kind} create second -`,
    )
    side.check(`specification of a ${kind}`, (await side.get(`${kind}s/first`)).Spec)
    await side.prints(`${kind}s by label`, `docker ${kind} ls -f label=tier --format {{.Name}}`)
    await side.exits(`duplicate ${kind}`, `echo other | docker ${kind} create first -`)
    await side.exits(`empty ${kind}`, `docker ${kind} create empty -`)
    await side.exits(`${kind} with an invalid name`, `echo text | docker ${kind} create a/b -`)
    await side.exits(`${kind}s on a worker`, `on node2 docker ${kind} ls`)
    const id = await side.sh(`docker ${kind} inspect -f {{.ID}} second`)
    const again = await side.sh(`docker ${kind} rm second >/dev/null; echo new | docker ${kind} create second -`)
    side.check(`ID of a recreated ${kind}`, id === again ? 'same' : 'new')
  }
}

async function volumes(side: Side): Promise<void> {
  await side.prints('new volume', 'docker volume create --label tier=a store')
  const { Driver, Labels, Scope } = await side.get('volumes/store')
  side.check('fields of a volume', { Driver, Labels, Scope })
  await side.exits('existing volume', 'docker volume create store')
  await side.prints('volumes of another node', 'on node2 docker volume ls -q -f name=store | wc -l')
  await side.exits('removal of an unknown volume', 'docker volume rm nothing')
}

export async function scenario(side: Side): Promise<void> {
  await Promise.all([networks(side), predefinedNetworks(side), secretsAndConfigs(side), volumes(side)])
  await side.sh(`create --name user --constraint node.hostname==node1 --network plain --secret first --config first \
    --mount source=store,target=/store ${BOX}`)
  for (const object of ['network rm plain', 'secret rm first', 'config rm first', 'volume rm store']) {
    await side.exits(`${object} while it is in use`, `docker ${object}`)
  }
  await side.prints('pruned networks', 'docker network prune -f >/dev/null; docker network ls --format {{.Name}} \
    | grep -x -e plain -e closed')
  await side.remove('user')
  await side.prints('removal of unused objects', 'docker secret rm first second; docker config rm first second')
  await side.prints('a volume outlives its service', 'docker volume rm store')
  await side.sh('docker network rm plain')
}
