// Runs a shell script on a throwaway view of this machine: without a network, and with overlays on /etc, /usr, /var
// and the working tree, so that it may remove programs and install packages.
import { chmodSync, mkdtempSync, rmdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import { ROOT } from '../harness/lab.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

const PRELUDE = `
  scratch=$1
  mount -t tmpfs -o mode=755 scratch "$scratch"
  overlay() {
    mkdir -p "$scratch/layers$2"/{new,work} "$2"
    mount -t overlay -o "lowerdir=$1,upperdir=$scratch/layers$2/new,workdir=$scratch/layers$2/work" overlay "$2"
  }
  overlay "$2" "$scratch/tree"
  for directory in /etc /usr /var; do overlay $directory $directory; done
  mount -t tmpfs -o mode=755 run /run
  ip link set dev lo up
  mkdir -m 1777 "$scratch/tmp"
  export TMPDIR=$scratch/tmp HOME=$scratch
  cd "$scratch/tree"
  uninstall() { while path=$(type -P "$1"); do rm "$path"; hash -r; done; }
  leftovers() { ls -A "$TMPDIR"; ls -d .setup-staging /run/tapmesh-lab /usr/sbin/policy-rc.d.* 2>/dev/null || true; }
`

/**
 * The script starts in the working tree. It has $scratch (an empty file system), `uninstall PROGRAM`, and `leftovers`,
 * which lists temporary files of the project's scripts.
 */
export async function onScratchMachine(script: string): Promise<ExecResult> {
  const scratch = mkdtempSync(join(tmpdir(), 'tapmesh-scratch-'))
  chmodSync(scratch, 0o755)
  try {
    return await exec(['env', '-i', 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
      'unshare', '--mount', '--propagation', 'private', '--net', '--pid', '--kill-child', '--mount-proc',
      'bash', '--norc', '-euc', PRELUDE + script, 'bash', scratch, ROOT], 5 * DEADLINE_MS)
  } finally {
    rmdirSync(scratch)
  }
}
