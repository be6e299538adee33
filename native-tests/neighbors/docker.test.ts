// Docker Engine, with its default bridge and its iptables rules in both families, shares a host with tapmesh.
import { Docker, DOCKERD } from '../integrations/docker.ts'
import { CONTAINER, containerPaths, INSPECT_PID, PUBLISH, SERVER } from './container.ts'
import { flushRuleset, type Step, testNeighbor, useSharedHosts } from './scenario.ts'

const lab = useSharedHosts({ tools: ['busybox', 'iptables', 'ip6tables', 'tar'], files: [DOCKERD] })
const OPTIONS = ['--ipv6', '--fixed-cidr-v6=fd00:d0::/64', '--experimental', '--ip6tables']

testNeighbor(lab, 'Docker', node => {
  const docker = new Docker(lab, node, { hasBridge: true })
  const restart: Step = {
    name: 'Docker restarts',
    mayBlock: true,
    run: async () => {
      await docker.stop()
      await docker.start(...OPTIONS)
      await docker.out('start', CONTAINER)
    },
  }
  return {
    start: {
      name: 'Docker starts',
      mayBlock: true,
      run: async t => {
        await docker.prepare()
        await docker.start(...OPTIONS)
        await docker.makeImage()
        await docker.out('run', '-d', '--name', CONTAINER, '--stop-signal=KILL', ...PUBLISH, 'box', ...SERVER)
        // Docker sets the policy only if it is the one that enables forwarding.
        t.match(await lab.out(node, 'iptables', '-S', 'FORWARD'), /^-P FORWARD DROP$/m, 'Docker has set its policy')
      },
    },
    steps: [
      { name: 'Docker reloads', run: () => docker.reload() },
      restart,
      {
        name: 'iptables -F',
        mayBlock: true,
        breaksItself: true,
        run: () => lab.sh(node, 'iptables -F; ip6tables -F'),
      },
      restart,
      { ...flushRuleset(lab, node), breaksItself: true },
      restart,
    ],
    paths: async () => containerPaths(node, await docker.out(...INSPECT_PID)),
    stop: () => docker.stop(),
  }
})
