// Takes out of views, rows and log lines what a report must not tell: values of environments and labels, words
// of commands, and what tasks have said. Names stay, for they explain much. Pure.

const HIDDEN = '…'
export const HIDDEN_PASSWORD = '********'
/** Lists of "KEY=VALUE". */
const ENVIRONMENTS = ['env', 'envAdd']
/** The keys stay. `submitted` may repeat any part of a service. */
const MAPPINGS = ['labels', 'containerLabels', 'submitted']
/** The program stays. */
const COMMANDS = ['command', 'entrypoint']
/** `output`, `said`: of health checks. */
const SECRETS = ['output', 'said', 'data', 'content', 'token', 'secret', 'password', 'auth', 'key_ring']
/**
 * In the error of a task, these words precede the output of a health check (services/agent.ts), or a reason that may
 * quote a config or an environment value (secrets/templating.ts, services/placeholders.ts).
 */
const SAID = /\b(unhealthy|not healthy yet|invalid template(?: at line \d+)?): [^]*/g

/** Of mount options, in which a doubled comma belongs to the value: mount.cifs(8). `secret` is Ceph's key. */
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

/** Lines of the log; what is no JSON object, such as the last words of a crash, stays as it is. */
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
