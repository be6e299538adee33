// Parses a network attachment. Every command takes the same syntax: NETWORK or name=NETWORK, then KEY=VALUE fields.
import { UsageError } from '../../base/errors.ts'
import { refuseContainerNetwork } from '../../cluster/networks/container-network.ts'

export type TaskAttachment = { network: string; address?: string; address6?: string }
export type ServiceAttachment = TaskAttachment & { aliases?: string[] }

type Fields = Partial<Record<string, string[]>>

const KEYS = ['name', 'ip', 'ip6', 'alias']
const TASK_FORM = '[name=]NETWORK[,ip=ADDRESS][,ip6=ADDRESS]'
const SERVICE_FORM = '[name=]NETWORK[,alias=NAME][,ip=VIP][,ip6=VIP]'

/** @param option names the option or argument in errors */
export function taskAttachmentOf(text: string, option: string): TaskAttachment {
  const refuse = refusal(option, text, TASK_FORM)
  const { network, fields: { alias, ip, ip6 } } = parse(text, refuse)
  if (alias) throw refuse('only services have aliases')
  return { network, ...ip && { address: ip[0] }, ...ip6 && { address6: ip6[0] } }
}

export function serviceAttachmentOf(text: string, option: string): ServiceAttachment {
  const refuse = refusal(option, text, SERVICE_FORM)
  const { network, fields: { alias, ip, ip6 } } = parse(text, refuse)
  refuseContainerNetwork(network)
  return { network, ...alias && { aliases: alias }, ...ip && { address: ip[0] }, ...ip6 && { address6: ip6[0] } }
}

function refusal(option: string, text: string, form: string): (cause: string) => UsageError {
  return cause => new UsageError(`${option} "${text}": ${cause}; expected ${form}`)
}

function parse(text: string, refuse: (cause: string) => UsageError): { network: string; fields: Fields } {
  const fields: Fields = {}
  for (const [index, field] of text.split(',').entries()) {
    const at = field.indexOf('=')
    const key = at < 0 && index === 0 ? 'name' : field.slice(0, Math.max(0, at))
    if (!KEYS.includes(key)) throw refuse(`invalid field "${field}"`)
    if (key !== 'alias' && key in fields) throw refuse(`${key} is specified twice`)
    fields[key] = [...fields[key] ?? [], field.slice(at + 1)]
  }
  const network = fields['name']?.[0]
  if (!network) throw refuse('no network is specified')
  return { network, fields }
}
