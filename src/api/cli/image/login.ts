// tapmesh login, logout: manage the credentials for image pulls. The password goes through the daemon's socket, so it
// never appears on a command line.
import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'
import { text as textOf } from 'node:stream/consumers'
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

/** The default registry of both commands, as in Docker. */
const REGISTRY = 'docker.io'

type Options = { username?: string; passwordStdin?: boolean; local?: boolean }

export function define(command: Command): void {
  const isLogin = command.name() === 'login'
  command.argument('[registry]', `registry, such as registry.example:5000 (default: ${REGISTRY})`)
  if (isLogin) {
    command
      .description('Log in to a registry. A manager shares the login, encrypted, with the nodes that run services '
        + 'from that registry.')
      .option('-u, --username <name>', 'username')
      .option('--password-stdin', 'read the password from stdin')
      .option('--local', 'keep the login on this node (always the case on a worker)')
  }
  command.action(async (registry: string | undefined, options: Options) => {
    const client = clientOf(command)
    const name = registry ?? REGISTRY
    if (!isLogin) {
      await client.logOut(name)
      return print(`Removed login credentials for ${name}`)
    }
    if (options.passwordStdin === true && options.username === undefined) {
      throw new UsageError('--password-stdin requires --username')
    }
    const username = options.username ?? await ask('Username: ', false)
    const password = options.passwordStdin === true ? (await textOf(process.stdin)).replace(/\r?\n$/, '')
      : await ask('Password: ', true)
    if (username === '' || password === '') throw new UsageError('username and password are required')
    await client.logIn({ registry: name, username, password, local: options.local })
    print('Login Succeeded')
  })
  addExample(command, ...isLogin ? ['tapmesh login -u joe registry.example:5000',
    'pass show registry | tapmesh login -u joe --password-stdin registry.example:5000']
    : ['tapmesh logout registry.example:5000'])
}

/** @param isHidden do not echo the input */
async function ask(question: string, isHidden: boolean): Promise<string> {
  if (!process.stdin.isTTY) throw new UsageError('cannot prompt for credentials: stdin is not a terminal; specify '
    + '--username and --password-stdin')
  const output = new Writable({ write: (octets, _, done) => {
    if (!isHidden) process.stderr.write(octets as Buffer)
    done()
  } })
  if (isHidden) process.stderr.write(question)
  const lines = createInterface({ input: process.stdin, output, terminal: true })
  try {
    return await lines.question(isHidden ? '' : question)
  } finally {
    lines.close()
    if (isHidden) process.stderr.write('\n')
  }
}
