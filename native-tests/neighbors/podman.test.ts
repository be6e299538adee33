// podman, with a dual-stack bridge of netavark, shares a host with tapmesh.
import { CONTAINER, containerPaths, INSPECT_PID, PUBLISH, SERVER } from './container.ts'
import { flushRuleset, type Step, testNeighbor, useSharedHosts } from './scenario.ts'

const lab = useSharedHosts({ tools: ['podman', 'busybox', 'iptables', 'ip6tables'] })
const ROOT_DIRECTORY = '/run/pods/box'
const PODMAN = ['podman', '--log-level=error', '--root=/run/pods/store', '--runroot=/run/pods/run',
  '--storage-driver=vfs', '--cgroup-manager=cgroupfs', '--events-backend=none', '--network-backend=netavark']

testNeighbor(lab, 'podman', node => {
  const podman = async (...words: string[]): Promise<string> => (await lab.out(node, ...PODMAN, ...words)).trim()
  const reload: Step = { name: 'podman reloads its network', run: () => podman('network', 'reload', CONTAINER) }
  return {
    start: {
      name: 'podman starts a container',
      run: async () => {
        await lab.sh(node, `install -D "$(command -v busybox)" ${ROOT_DIRECTORY}/bin/busybox`)
        await podman('network', 'create', '--disable-dns', '--subnet=10.89.0.0/24', '--subnet=fd00:89::/64', 'dual')
        await podman('run', '-d', '--name', CONTAINER, '--network=dual', '--cgroups=disabled', '--stop-signal=KILL',
          ...PUBLISH, '--rootfs', ROOT_DIRECTORY, ...SERVER)
      },
    },
    steps: [
      reload,
      // The bridge is deleted with its last container.
      { name: 'the container restarts', run: () => podman('stop', CONTAINER).then(() => podman('start', CONTAINER)) },
      { name: 'iptables -F', run: () => lab.sh(node, 'iptables -F; ip6tables -F') },
      { ...flushRuleset(lab, node), breaksItself: true },
      reload,
    ],
    paths: async () => containerPaths(node, await podman(...INSPECT_PID)),
    stop: () => podman('rm', '--force', CONTAINER),
  }
})
