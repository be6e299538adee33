// The section x-tapmesh-policy of a stack file. A value that is empty or missing never stands for "any": it is more
// likely an unset variable or a deleted line.
import { z } from 'zod'
import { csvRecord } from '../../../../base/csv.ts'
import { ANY, parsePeer, parsePort, parseTarget, peerText, portText, targetText } from '../../../../cluster/policy/syntax.ts'
import { flag, labels, parsedBy, text, textOrList } from '../../../values/compose.ts'

export const POLICY_KEY = 'x-tapmesh-policy'
export const IN_STACK_FILE = { inStackFile: true }

/** Unlike other sections, it keeps keys without a value, and has no extensions. */
function strict<S extends z.ZodRawShape>(shape: S) {
  const keys = Object.keys(shape).join(', ')
  return z.strictObject(shape, { error: issue => issue.code === 'unrecognized_keys'
    ? `unknown key ${issue.keys.map(key => `"${key}"`).join(', ')}; valid keys: ${keys}`
    : `must be a mapping with the keys ${keys}` })
}

/** One value stands for a list of it. */
function oneOrMore<T extends z.ZodType>(entry: T, advice: string) {
  return z.preprocess(value => value === null ? [] : value === undefined || Array.isArray(value) ? value : [value],
    z.array(entry, `is required; ${advice}`).min(1, `must not be empty; ${advice}`))
}

/** {stack: shop, label: [a, b]} is "stack=shop,label=a,label=b". */
const selector = z.union([text, z.record(z.string(), textOrList).transform(terms => csvRecord(Object.entries(terms)
  .flatMap(([key, values]) => (values.length === 0 ? [''] : values).map(value => `${key}=${value}`))))],
'must be a selector such as service=db')

const targets = oneOrMore(selector.transform(parsedBy(word => targetText(parseTarget(word, IN_STACK_FILE)))),
  `specify a selector such as service=db, or "${ANY}" for all tasks of the stack`)

const peers = (isIngress: boolean) => oneOrMore(selector.transform(parsedBy(word => {
  const peer = parsePeer(word, { ...IN_STACK_FILE, isIngress })
  return peer === null ? ANY : peerText(peer)
})), `specify a selector such as service=api, or "${ANY}"`)

const ports = oneOrMore(z.union([text], 'must be a port such as 80, 8000-8100/udp or icmp').transform(parsedBy(word => {
  const port = parsePort(word)
  return port === null ? ANY : portText(port)
})), `specify a port, or "${ANY}"`).optional()

function rules<T extends z.ZodType>(rule: T) {
  return z.preprocess(value => value === null ? [] : value,
    z.array(rule, 'must be a list of rules, each starting with "- "; [] allows nothing')).optional()
}

const policy = strict({
  targets: targets.optional(), ingress: rules(strict({ from: peers(true), ports })),
  egress: rules(strict({ to: peers(false), ports })),
  audit: flag.optional(), labels: labels.optional(),
})

export const policies = z.record(z.string(), policy, 'must be a mapping of names to policies')
export type StackPolicy = z.output<typeof policy>
