// Parses the "filter" table as iptables-save(8) prints it, for firewall.ts. The nft and legacy backends print the same
// format. Anything that is not understood evaluates to unknown. Pure.
import {
  any, type Answer, type BaseChain, type Condition, type FilterTable, not, type Packet, packetFamily,
  type Rule, type Verdict,
} from './firewall.ts'
import { isDevice, isInRange, isInSubnet } from './firewall-values.ts'

const HOOKS = { FORWARD: 'forward', INPUT: 'input', OUTPUT: 'output' } as const
/** Non-terminating targets, after which the next rule is evaluated. */
const PASSING = ['LOG', 'NFLOG', 'ULOG', 'MARK', 'CONNMARK', 'CONNSECMARK', 'SECMARK', 'SET',
  'TCPMSS', 'TOS', 'DSCP', 'TTL', 'HL', 'CLASSIFY', 'TRACE', 'AUDIT', 'NOTRACK', 'CT', 'ECN', 'TEE']
/** kube-proxy sets it only on connections to Kubernetes Services, which no packet here belongs to. */
const KUBE_PROXY_MARK = '0x4000/0x4000'

type Option = Readonly<{ name: string; isNot: boolean; words: readonly string[] }>

/** @param text the output of `iptables-save -t filter` */
export function iptablesTable(text: string): FilterTable {
  const chains = new Map<string, Rule[]>()
  const bases: BaseChain[] = []
  for (const line of text.split('\n')) {
    const [, chain, policy] = /^:(\S+) (\S+)/.exec(line) ?? []
    if (chain !== undefined) {
      chains.set(chain, [])
      const hook = HOOKS[chain as keyof typeof HOOKS]
      if (hook !== undefined) {
        bases.push({ name: chain, hook, policy: policy === 'DROP' ? 'drop' : 'accept', priority: 0 })
      }
    } else if (line.startsWith('-A ')) {
      const [{ words: [name = ''] = [] } = {}, ...options] = optionsOf(wordsOf(line))
      chains.get(name)?.push({ ...ruleOf(options, chains), text: line })
    }
  }
  return { chains, bases }
}

function ruleOf(options: readonly Option[], chains: ReadonlyMap<string, unknown>): Rule {
  const target = options.findIndex(({ name }) => ['-j', '-g'].includes(name))
  // The options after a target configure that target, and are not conditions.
  const asked = target < 0 ? options : options.slice(0, target)
  return {
    conditions: asked.flatMap(option => {
      if (['-m', '--comment'].includes(option.name)) return []
      const condition = conditionOf(option)
      return [option.isNot ? (packet: Packet) => not(condition(packet)) : condition]
    }),
    verdict: target < 0 ? 'next' : verdictOf(options[target]!, chains),
  }
}

function verdictOf({ name, words: [target = ''] }: Option, chains: ReadonlyMap<string, unknown>,
): Verdict {
  if (chains.has(target)) return { chain: target, comesBack: name === '-j' }
  if (target === 'ACCEPT') return 'accept'
  if (target === 'DROP' || target === 'REJECT') return 'drop'
  if (target === 'RETURN') return 'return'
  return PASSING.includes(target) ? 'next' : 'unknown'
}

function conditionOf({ name, words: [value = ''] }: Option): Condition {
  switch (name) {
    case '-i': return ({ input }) => isDevice(input, value, '+')
    case '-o': return ({ output }) => isDevice(output, value, '+')
    case '-s': return packet => isInSubnet(packetFamily(packet), packet.source, value)
    case '-d': return packet => isInSubnet(packetFamily(packet), packet.destination, value)
    case '-p': return ({ protocol }) =>
      value === 'all' ? true : protocol === null ? null : protocol === value
    case '--dport': case '--dports': return ({ port }) => isPort(port, value)
    case '--sport': case '--sports': return ({ sourcePort }) => isPort(sourcePort, value)
    case '--ctstate': case '--state': return ({ isTranslated = false, state }) =>
      (isTranslated && value.split(',').includes('DNAT')) || value.toLowerCase().split(',').includes(state)
    case '--dst-type': return packet => any(value.split(',').map(type => hasDestinationType(packet, type)))
    case '--rt-type': return () => false // no packet here has a routing header
    case '--mark': return () => value === KUBE_PROXY_MARK ? false : null
    default: return () => null
  }
}

/** Every packet here is unicast. */
function hasDestinationType({ output }: Packet, type: string): Answer {
  if (output === '') return type === 'LOCAL'
  return ['BROADCAST', 'MULTICAST'].includes(type) ? false : null
}

/** "80", "80:90" or "80,443,8000:8100" */
function isPort(port: number | null, value: string): Answer {
  return any(value.split(',').map(part => {
    const [first = NaN, last = first] = part.split(':').map(Number)
    return isInRange(port, first, last)
  }))
}

/** Groups each option with its arguments. An option after "!" is negated. */
function optionsOf(words: readonly string[]): Option[] {
  const options: { name: string; isNot: boolean; words: string[] }[] = []
  let isNot = false
  for (const word of words) {
    if (word === '!') isNot = true
    else if (/^--?[a-z]/i.test(word)) {
      options.push({ name: word, isNot, words: [] })
      isNot = false
    } else options.at(-1)?.words.push(word)
  }
  return options
}

/** Splits words as a shell does: a word may be in double quotes, with a backslash before a quote inside it. */
function wordsOf(line: string): string[] {
  return Array.from(line.matchAll(/"((?:[^"\\]|\\.)*)"|(\S+)/g), ([, quoted, plain]) =>
    plain ?? `"${quoted!}`)
}
