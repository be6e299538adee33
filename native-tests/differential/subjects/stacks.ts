// A stack: its first deployment, deployments with and without changes, pruning and removal.
import { BOX, NEXT_BOX } from '../images.ts'
import type { Side } from '../side.ts'

const FILES = '$DOCKER_CONFIG/files'

function stackOf({ image = BOX, secret = 'one', hasAgent = true }): string {
  const quickly = { update_config: { monitor: '1s', parallelism: 0 } }
  const services = {
    web: {
      image,
      environment: { MODE: 'stack' },
      networks: { default: { aliases: ['www'] } },
      secrets: [{ source: secret, target: 'token' }],
      deploy: { ...quickly, replicas: 2, labels: { tier: 'front' },
        placement: { constraints: ['node.role==manager'] } },
    },
    db: {
      image: BOX,
      networks: ['default', 'back'],
      volumes: ['data:/data'],
      configs: ['settings'],
      deploy: { ...quickly, placement: { constraints: ['node.hostname==node1'] } },
    },
    ...hasAgent && { agent: { image: BOX, deploy: { mode: 'global' } } },
  }
  return JSON.stringify({
    version: '3.8',
    services,
    networks: { back: { internal: true } },
    volumes: { data: {} },
    secrets: { [secret]: { file: `${FILES}/${secret}` } },
    configs: { settings: { file: `${FILES}/settings` } },
  })
}

const deploy = (stack: string, options = '') => `deploy ${options} shop <<STACK\n${stack}\nSTACK`
/** The CLI deploys in a random order, and prints IDs for existing services. */
const sorted = (script: string) => `{ ${script}\n} | sed 's/ (id: .*//' | sort`
/** Returns once the service has converged, and changes nothing. */
const converge = (service: string) => `update ${service}`

export async function scenario(side: Side): Promise<void> {
  const services = () => side.sh('docker stack services shop --format "{{.Name}} {{.Mode}} {{.Replicas}}"')
  await side.sh(`mkdir -p ${FILES}; for name in one two settings; do echo $name >${FILES}/$name; done`)
  await side.prints('output of the first deployment', sorted(deploy(stackOf({}))))
  await side.becomes('services', services, 'shop_agent global 3/3; shop_db replicated 1/1; shop_web replicated 2/2')
  await side.prints('stack ls', 'docker stack ls --format "{{.Name}} {{.Services}}"')
  await side.prints('stack ps', 'docker stack ps shop --format "{{.Name}} {{.DesiredState}}" | sort')
  side.check('labels of a service', (await side.get('services/shop_web')).Spec.Labels)
  for (const kind of ['network', 'secret', 'config', 'volume']) {
    await side.prints(`${kind}s`,
      `docker ${kind} ls -f label=com.docker.stack.namespace=shop --format {{.Name}} | sort`)
  }
  await side.probe('$(task shop_db)', {
    'short name of a service': 'nslookup -type=a web | grep -c ^Name',
    'full name of a service': 'nslookup -type=a shop_web | grep -c ^Name',
    'alias of a service': 'nslookup -type=a www | grep -c ^Name',
    'request to a task': 'wget -qO- tasks.web',
    'config at its default path': 'cat /settings',
    'write to a volume': 'echo row >/data/row; ls /data',
  })

  await side.keeps('unchanged deployment', 'shop_web', async () => {
    await side.prints('output of an unchanged deployment', sorted(deploy(stackOf({}))))
    await side.sh(converge('shop_web'))
  })
  await side.keeps('other services in a changed deployment', 'shop_db',
    () =>
      side.keeps('new image and secret', 'shop_web', async () => {
        await side.sh(deploy(stackOf({ image: NEXT_BOX, secret: 'two', hasAgent: false })))
        await side.reach('the update', async () => (await side.get('services/shop_web')).UpdateStatus?.State,
          'completed')
      }))
  await side.probe('$(task shop_web)', { 'rotated secret': 'cat /run/secrets/token',
    'new image': 'echo $VERSION $MODE' })
  side.check('a service that left the file', await side.states('shop_agent'))
  const pruned = stackOf({ image: NEXT_BOX, secret: 'two', hasAgent: false })
  await side.prints('output of a deployment with --prune', sorted(deploy(pruned, '--prune')))
  await side.prints('services after pruning', 'docker stack services shop --format {{.Name}}')
  await side.exits('changed content of a config', `echo changed >${FILES}/settings; ${deploy(pruned)}`)
  // The name has a hyphen, so that it cannot be the start of a network's ID.
  await side.exits('missing external network',
    `echo '{version: "3.8", networks: {default: {external: true, name: no-such}},
    services: {a: {image: "${BOX}"}}}' | deploy broken`)
  await side.prints('data after a restart', 'update --force shop_db; docker exec $(task shop_db) cat /data/row')

  await side.prints('output of the removal', sorted('docker stack rm shop'))
  await side.untilGone('shop_web', 'shop_db', 'shop_agent')
  await side.becomes('networks after the removal', () => side.sh('docker network ls -q -f name=shop | wc -l'), '0')
  await side.prints('the volume after the removal', 'docker volume rm shop_data')
  await side.exits('tasks of a removed stack', 'docker stack ps nothing')
}
