// The codecs of the health check. Docker's "Test" holds its command, or disables it.
import { UsageError } from '../../base/errors.ts'
import { BOOLEAN, count } from './codecs.ts'
import type { Codec, DockerUpdate } from './option.ts'

const SHELL = ['/bin/sh', '-c']
const changesWith = ['health', 'noHealthcheck'] as const

/** @returns undefined if the test has no command; null if it is invalid */
function commandIn([kind = 'NONE', ...words]: readonly string[] = []): string[] | undefined | null {
  if (kind === 'NONE') return undefined
  if (kind === 'CMD-SHELL') return [...SHELL, words.join(' ')]
  return kind === 'CMD' && words.length > 0 ? words : null
}

/** Docker has no TCP check. It stays until the client specifies a command or disables checks. */
function keepsTcpCheck({ current, submitted: { health, noHealthcheck } }: DockerUpdate): boolean {
  return current.health?.tcpPort != null && noHealthcheck !== true && health?.command === undefined
}

export const HEALTH_COMMAND: Codec<string[]> = {
  changesWith,
  parse: () => text => {
    if (text.trim() === '') throw new UsageError('--health-cmd is empty; specify a command or --no-healthcheck')
    return [...SHELL, text]
  },
  shape: ({ list, text, z }) =>
    z.union([text.transform(line => ['CMD-SHELL', line]), list], 'must be a string or a list'),
  fromStack(test: string[] | undefined, { valueOf }) {
    const command = valueOf('healthcheck.disable') === true ? undefined : commandIn(test)
    if (command !== null) return command
    throw new UsageError('must be a string, [NONE], or a list of CMD or CMD-SHELL followed by the command')
  },
  fromDocker(check, name) {
    const test = check.texts(name)
    const command = commandIn(test)
    if (command !== null && test?.join() !== 'CMD-SHELL') return command
    throw check.error(name, 'must be ["NONE"], or "CMD" or "CMD-SHELL" followed by the command')
  },
  toDocker(command = [], { isDocker }) {
    if (command.length === 0) return undefined
    const isShell = isDocker && command.length === 3 && SHELL.every((word, n) => command[n] === word)
    return isShell ? ['CMD-SHELL', command[2]] : ['CMD', ...command]
  },
}

export const HEALTH_PORT: Codec<number | null> = {
  parse: count(1, 65_535).parse,
  toDocker: port => port == null ? undefined : ['TCP', String(port)],
  update: (_, stored, update) => keepsTcpCheck(update) ? stored : undefined,
}

export const NO_HEALTHCHECK: Codec<boolean> = {
  ...BOOLEAN,
  fromStack: (disable, { valueOf }) =>
    disable || (valueOf('healthcheck.test') as string[] | undefined)?.[0] === 'NONE' || undefined,
  fromDocker: (check, name) => check.texts(name)?.[0] === 'NONE' || undefined,
  toDocker: (isDisabled, { spec }) => isDisabled && spec.health === undefined ? ['NONE'] : undefined,
}

/** A time or count of the check. As in Docker, 0 means that the value of the image applies. */
export function healthSetting(codec: Codec): Codec {
  return {
    ...codec,
    changesWith,
    fromStack: (normal, scope) => (codec.fromStack ? codec.fromStack(normal, scope) : normal) || undefined,
    update: (submitted, stored, update) => submitted ?? (keepsTcpCheck(update) ? stored : undefined),
  }
}
