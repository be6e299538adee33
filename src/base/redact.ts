// Removes from views, rows and log lines what a report must not reveal: the values of environment variables and labels,
// command arguments, and task output. Names stay, because they help a diagnosis. Pure.

const HIDDEN = '…'
export const HIDDEN_PASSWORD = '********'
/** Lists of "KEY=VALUE". */
const ENVIRONMENTS = ['env', 'envAdd']
/** The keys stay. `submitted` may repeat any part of a service. */
const MAPPINGS = ['labels', 'containerLabels', 'submitted']
/** The program's name stays, and its arguments are hidden. */
const COMMANDS = ['command', 'entrypoint']
/** `output` and `said` hold the output of health checks. */
const SECRETS = ['output', 'said', 'data', 'content', 'token', 'secret', 'password', 'auth', 'key_ring']
/**
 * In the error of a task, these words precede the output of a health check (services/agent.ts), or a reason that may
 * quote a config or an environment value (secrets/templating.ts, services/placeholders.ts).
 */
const SAID = /\b(unhealthy|not healthy yet|invalid template(?: at line \d+)?): [^]*/g

/**
 * Matches passwords in mount options, where a doubled comma belongs to the value: mount.cifs(8). `secret` is Ceph's
 * key.
 */
const PASSWORD = /\b(pass|password2?|secret)=(?:[^,]|,,)*/g

/** "user=a,password=b" -> "user=a,password=********" */
export function withoutPasswords(text: string): string {
  return text.replaceAll(PASSWORD, `$1=${HIDDEN_PASSWORD}`)
}

/** Hides the output of a health check, or the reason of a template error, at the end of a task's error. */
export function withoutTaskOutput(text: string): string {
  return text.replace(SAID, `$1: ${HIDDEN}`)
}

export function redact(value: unknown, key = ''): unknown {
  if (typeof value === 'string') {
    return SECRETS.includes(key) && value !== '' ? HIDDEN : withoutPasswords(withoutTaskOutput(value))
  }
  if (Array.isArray(value)) {
    if (ENVIRONMENTS.includes(key)) return value.map(one => `${String(one).split('=')[0]}=${HIDDEN}`)
    if (COMMANDS.includes(key)) return value.length < 2 ? value : [value[0], `${HIDDEN} (${value.length - 1} more)`]
    return value.map(one => redact(one))
  }
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, one]) =>
    [name, MAPPINGS.includes(key) ? HIDDEN : redact(one, name)]))
}

/** Redacts log lines. A line that is not a JSON object, such as the output of a crash, is left unchanged. */
export function redactLines(text: string): string {
  return text.split('\n').map(line => {
    const at = line.indexOf('{"') // journald puts time and unit before it
    if (at < 0) return withoutTaskOutput(line)
    try {
      return line.slice(0, at) + JSON.stringify(redact(JSON.parse(line.slice(at))))
    } catch {
      return withoutTaskOutput(line)
    }
  }).join('\n')
}
