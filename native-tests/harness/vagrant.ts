// The machines of `vagrant up`, over ssh, with this host as the client.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Hosts } from './examples.ts'

const quoted = (word: string) => `'${word.replaceAll("'", String.raw`'\''`)}'`

export function vagrantMachines(): Hosts {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-vagrant-'))
  process.on('exit', () => rmSync(directory, { recursive: true }))
  const sshConfig = join(directory, 'ssh-config')
  writeFileSync(sshConfig, execFileSync('vagrant', ['ssh-config']))
  // One connection for each machine, because a key exchange takes seconds under emulation.
  const ssh = ['ssh', '-F', sshConfig, '-o', 'ControlMaster=auto', '-o', `ControlPath=${directory}/%n`, '-o',
    'ControlPersist=20', '-o', 'ServerAliveInterval=30']
  return {
    name: 'lab',
    nodes: ['node1', 'node2', 'node3'],
    words: (host, command) =>
      host === 'client' ? ['env', 'no_proxy=*', ...command] : [...ssh, host, 'sudo', ...command.map(quoted)],
  }
}
