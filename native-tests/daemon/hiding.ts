// Makes a node of a lab lack programs and nftables modules. A lab shares the machine's kernel, so a wrapper of nft returns
// the error of a kernel without the module; guests/small-kernel.test.ts has kernels that really lack them.
import type { Lab } from '../harness/lab.ts'
import { Features } from './features.ts'

export const NFT = '/usr/sbin/nft'
export const TOOLS = ['docker', 'podman', 'crun', 'skopeo', 'tini-static', 'busybox', 'python3', 'ping', 'curl']

export const featuresOf = (lab: Lab): Features => new Features((host, script) => lab.run(host, 'bash', '-c', script))

/**
 * Runs `body` with a daemon that has started while `cover` was mounted on `path`.
 * @param path a word for the shell
 */
export async function withCovered(lab: Lab, path: string, cover: string, body: () => Promise<void>): Promise<void> {
  await lab.daemon('node1', 'stop')
  const real = (await lab.sh('node1', `nft flush ruleset; realpath ${path}`)).trim()
  await lab.out('node1', 'mount', '--bind', cover, real)
  try {
    await lab.daemon('node1', 'start')
    await body()
  } finally {
    await lab.out('node1', 'umount', '--lazy', real)
  }
}

/**
 * Writes a wrapper to mount on NFT, and returns its path.
 * @param refused an extended regular expression for the JSON of the commands that fail
 */
export async function refusingNft(lab: Lab, node: string, refused: string,
  message = 'internal:0:0-0: Error: Could not process rule: No such file or directory'): Promise<string> {
  await lab.sh(node, `cp ${NFT} /run/real-nft; cat >/run/nft-wrapper <<'SCRIPT'; chmod +x /run/nft-wrapper
#!/bin/bash
[[ $* == '-j -f -' ]] || exec /run/real-nft "$@"
input=$(mktemp -p /run); trap 'rm "$input"' EXIT; cat >"$input"
if sed 's/{"add":/\\n&/g' "$input" | grep -E '${refused}' >/dev/null; then
  echo '${message}' >&2
  exit 1
fi
/run/real-nft "$@" <"$input"
SCRIPT`)
  return '/run/nft-wrapper'
}
