// Runs the examples in a page of docs/: commands after a prompt, followed by their output. They run in order in a lab,
// and their output is compared with the document, ignoring what varies between runs: IDs, times, ports and the order of
// lines.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { exec } from '../../src/base/exec.ts'
import type { Lab } from './lab.ts'
import { Running } from './running.ts'
import { DEADLINE_MS, until } from './wait.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const COMMAND_MAX_MS = 900_000
/** "$ " runs scripts/lab on the machine and anything else on the first node; "node2$ " runs on that lab host. */
const PROMPT = /^([\w-]*)\$ (.*)$/
const HERE_DOCUMENT = /(?<!<)<< ?['"]?([A-Z]+)\b/
/** The working directory on every host. Each has its own /run, so files that an example writes go with the lab. */
export const EXAMPLE_DIRECTORY = '/run/examples'

export type Example = Readonly<{
  /** The line number in the document, from 1. */
  line: number
  host: string
  command: string
  /** The range of its output lines in the document; `to` is exclusive. */
  from: number
  to: number
  output: readonly string[]
}>

/** @param text a Markdown document */
export function examplesOf(text: string): Example[] {
  const lines = text.split('\n')
  const examples: Example[] = []
  let isCode = false
  for (let at = 0; at < lines.length; at++) {
    if (lines[at]!.startsWith('```')) isCode = !isCode
    const found = isCode ? PROMPT.exec(lines[at]!) : null
    if (found === null) continue
    const line = at + 1
    let command = found[2]!
    while (isOpen(command)) command += `\n${lines[++at]}`
    const delimiter = HERE_DOCUMENT.exec(command)?.[1]
    if (delimiter !== undefined) {
      const end = lines.indexOf(delimiter, at)
      if (end < 0) throw new Error(`line ${line}: the here-document has no closing ${delimiter}`)
      command = [command, ...lines.slice(at + 1, end + 1)].join('\n')
      at = end
    }
    const from = at + 1
    let to = from
    while (!lines[to]!.startsWith('```') && !PROMPT.test(lines[to]!)) to++
    examples.push({ line, host: found[1]!, command, from, to, output: lines.slice(from, to) })
    at = to - 1
  }
  return examples
}

/** Whether a shell would wait for more: a quote is open, or a pipe or backslash ends the line. */
function isOpen(command: string): boolean {
  const rest = command.replaceAll(/'[^']*'|"(?:[^"\\]|\\.)*"/g, '')
  return /['"]/.test(rest) || /[\\|]\s*$/.test(rest)
}

/** Global patterns for text that differs from run to run, each with its placeholder. They apply in order. */
export type Placeholders = readonly (readonly [pattern: RegExp, word: string])[]

const NEW_EACH_TIME: Placeholders = [
  [/(?<=" is up \()already(?=\))/g, 'in AGE'],
  [/TMTKN-1-\w+-\w+/g, 'TOKEN'],
  [/\b02:42(?::[0-9a-f]{2}){4}|\bfe80::42[0-9a-f:]+/g, 'ADDRESS'],
  [/(?<== )[\d./]+ ms/g, 'AGE'],
  [/\b\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME'],
  [/\b\w{3},? (?:\d\d )?\w{3} (?:\d+ )?[\d: ]+(?:GMT|\d{4})/g, 'TIME'],
  [/\b\d\d:\d\d:\d\d(?:\.\d+)?/g, 'TIME'],
  // The last column of `node ls`. Pages show the last release, and the lab runs this tree.
  [/(?<= {2})\d+\.\d+\.\d+(?:-dev)?$/g, 'VERSION'],
  [/\btmg[0-9a-f]{12}\b/g, 'DEVICE'],
  [/\b[0-9a-f]{64}\b/g, 'ID'],
  [/\b[0-9a-z]{25}\b/g, 'ID'],
  // One short ID in fifty has no digit, and is recognized by its position: in the first column, or in a task's name.
  [/\b(?=[a-z]*\d)[0-9a-z]{12}\b|^[a-z]{12}(?= +\*? +\S)|(?<=\.)[a-z]{12}(?=@)/g, 'ID'],
  [/(?<=^| )(?!tapmesh_)[a-z]+_[a-z]+(?= |$)/g, 'WORDS'],
  [/\b(?:[Aa]bout an? \w+|[Ll]ess than a second|\d+ (?:second|minute)s?)\b/g, 'AGE'],
  [/\b[\d.]+ ?(?:ms|msec|s|usec|µs)\b/g, 'AGE'],
  [/(?<=tunnel to |^ {2})node\d\b/g, 'NODE'],
  [/(?<=time[ =])\d+\w*/g, 'AGE'],
  [/(?<=\d{1,3}\.\d{1,3}\.\d{1,3}\.\d{1,3})[.:]\d{5}\b/g, ':PORT'],
  [/\b(?:10\.0\.[01]|172\.18\.0)\.(?!1\b)\d+/g, 'ADDRESS'],
  [/@if\d+/g, '@if'],
  [/(?<=(?:\b(?:id:?|pid|generation|seq)|"(?:pid|epoch|memoryOctets|nanoCpus)":) ?)\d+/g, 'NUMBER'],
  [/(?<=(?:\/24|-) +)\d+(?= )/g, 'NUMBER'],
  [/\b(?:Leader|Reachable)\b/g, 'MANAGER'],
  [/(?<="node":"|@|\btapmesh +)node\d/g, 'NODE'],
  [/\bweb\.\d+\b/g, 'web.N'],
  [/\b(?:REACHABLE|STALE|DELAY|PROBE)\b/g, 'STATE'],
  [/(?<=Masq +\d+ +)\d+ +\d+/g, 'FLOWS'],
  [/\b\d+(?= (?:ports?|learned|packets? captured|bytes(?! from)|tasks)\b)/g, 'NUMBER'],
]

/** Replaces the varying parts of a line with placeholders, and collapses whitespace. */
function lastingText(line: string, varying: Placeholders): string {
  return [...varying, ...NEW_EACH_TIME].reduce((text, [pattern, word]) => text.replaceAll(pattern, word), line)
    .replaceAll(/\s+/g, ' ').trim()
}

/** Progress lines vary between runs, and documents omit tcpdump's status messages. */
const PASSED_OVER = /^(?:overall progress: |\d+\/\d+: |tcpdump: |listening on |\d+ packets? (?!transmitted))/

function lasting(lines: readonly string[], varying: Placeholders): string[] {
  // Counters depend on the earlier traffic, so they are not compared.
  const end = lines.findIndex(line => /^(?:COUNTER|DROPPED)\b/.test(line))
  return lines.slice(0, end < 0 ? undefined : end).filter(line => !PASSED_OVER.test(line))
    .map(line => lastingText(line, varying)).filter(line => line !== '')
}

/** Lines that are only in the document ("-") or only in the output ("+"). "…" matches any lines. */
export function differences(page: readonly string[], printed: readonly string[], varying: Placeholders = []): string[] {
  const [wanted, seen] = [lasting(page, varying), lasting(printed, varying)]
  const isPart = wanted.includes('…')
  return [
    ...wanted.filter(line => line !== '…' && !seen.includes(line)).map(line => `- ${line}`),
    ...isPart ? [] : seen.filter(line => !wanted.includes(line)).map(line => `+ ${line}`),
  ]
}

/** Read-only commands, which a user would repeat until they show the expected result. */
const LOOKS = new RegExp(String.raw`^(?:scripts/lab exec \w+ -- )?`
  + String.raw`(?:for|ip|nft|curl|drill|ask(?!.* -[dX] )|scripts/lab status`
  + String.raw`|tapmesh (?:info|status|ps|peers|ping|lb|dns|(?:node|network|service) (?:ls|ps|inspect|logs)`
  + String.raw`|trace --what-if|exec \S+ -- (?:curl|dig|drill|getent|ip|nslookup|ping|sh)))(?= |$)`)
const WATCHES = /(?:^|-- )(?:tcpdump|tapmesh (?:capture|trace --from)) /
const LOOK_AGAIN_MS = 500
/** One attempt ends well before the deadline, because curl waits minutes for a task that is gone. */
const LOOK_MAX_MS = DEADLINE_MS
/** With DOCS=write, differing output is written into the documents. */
export const IS_WRITING = process.env['DOCS'] === 'write'
const ALL_LOOKS_MS = IS_WRITING ? 10_000 : 2 * DEADLINE_MS
/** A command that needs a network, which another node may have created a moment ago. */
const JOINS_NETWORK = /^(?:scripts\/lab exec (\w+) -- )?tapmesh run .*--network (\w+)/

/** Commands that rely on a fast machine, and what runs instead. */
const WITHOUT_TIME_LIMITS: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  [/(?<=fault add --partition --for )30s$/, '10m'],
  // A change, once the stream that reports it is open.
  [/^\(sleep 2; ask (-X DELETE \S+)\) & ask -N --max-time 5 (\S+) \| grep (\S+)$/,
    'grep -m 1 $3 <(ask -N -D /run/watch --max-time 120 $2 2>/dev/null) &\n'
    + 'until [ -s /run/watch ] && ask -f $1; do sleep 0.2; done; wait $!'],
]

export type ExampleOptions = Readonly<{
  /** Commands besides the usual ones that change nothing, and are repeated until their output matches. */
  retried?: RegExp
  /** What else differs from run to run in this page's output. */
  varying?: Placeholders
  /** How long such commands are repeated. */
  retryMs?: number
}>

/** Where examples run: a lab, or the Vagrant machines. */
export type Hosts = Pick<Lab, 'name' | 'nodes' | 'words'>

/** Runs the examples of one page, which build on each other. */
export class ExampleRunner {
  readonly #lab: Hosts
  readonly #options: ExampleOptions
  /** Commands that end with "&", for each host. */
  readonly #jobs = new Map<string, (Running | null)[]>()
  /** Assignments and aliases typed on each host, which apply to all later commands there. */
  readonly #typed = new Map<string, string[]>()
  /** Maps the document's join tokens to those of this lab. */
  readonly #tokens = new Map<string, string>()
  #ping: readonly string[] = []
  /** The document's name for its second lab. */
  #second = 'lab2'

  constructor(lab: Hosts, options: ExampleOptions = {}) {
    this.#lab = lab
    this.#options = options
  }

  /** Stops the commands that the examples left in the background. */
  async close(): Promise<void> {
    await Promise.all(this.#jobs.values().flatMap(jobs => jobs.map(job => job?.stop())))
  }

  /** @returns the lines of stdout and stderr; for a repeated command, those of the last attempt */
  async run(example: Example): Promise<string[]> {
    const job = /^kill %(\d)$/.exec(example.command)?.[1]
    if (job !== undefined) {
      // As in a shell, the other jobs keep their numbers.
      const jobs = this.#jobs.get(example.host)!
      await jobs[Number(job) - 1]!.stop()
      jobs[Number(job) - 1] = null
      while (jobs.at(-1) === null) jobs.pop()
      return []
    }
    const words = this.#wordsOf(example)
    if (words === null) return []
    if (/\bping -c/.test(example.command)) this.#ping = words
    await this.#untilNetworkIsKnown(example)
    const onlyLooks = LOOKS.test(example.command) || WATCHES.test(example.command)
      || this.#options.retried?.test(example.command) === true
    const isUnwritten = IS_WRITING && example.output.length === 0
    const untilMs = performance.now() + (isUnwritten ? 0 : this.#options.retryMs ?? ALL_LOOKS_MS)
    for (;;) {
      const running = exec(words, onlyLooks ? LOOK_MAX_MS : COMMAND_MAX_MS)
      // Commands that watch packets need traffic for as long as they run.
      if (WATCHES.test(example.command)) await this.#pingUntil(running)
      const { stdout } = await running
      // With the quotes, because the name of a lab is short enough to be part of a word or an ID.
      const lines = stdout === '' ? [] : stdout.trimEnd().split('\n').map(line => line.trimEnd()
        .replaceAll(`"${this.#lab.name}2"`, `"${this.#second}"`).replaceAll(`"${this.#lab.name}"`, '"lab"'))
      this.#learnToken(example.output, lines)
      const isSeen = differences(example.output, lines, this.#options.varying).length === 0
      if (isSeen || !onlyLooks || performance.now() > untilMs) return lines
      await pause(LOOK_AGAIN_MS)
    }
  }

  async #untilNetworkIsKnown({ command, host }: Example): Promise<void> {
    const [, node = host || this.#lab.nodes[0]!, network] = JOINS_NETWORK.exec(command) ?? []
    if (network === undefined || command.includes('--network container:')) return
    await until(`${node} has the network ${network}`, async () =>
      (await exec(this.#lab.words(node, ['tapmesh', 'network', 'inspect', network]), LOOK_MAX_MS)).code === 0)
  }

  /** Returns null for a command that is only recorded or runs in the background. */
  #wordsOf({ command: typed, host }: Example): string[] | null {
    let command = WITHOUT_TIME_LIMITS.reduce((text, [pattern, other]) => text.replace(pattern, other), typed)
    for (const [old, current] of this.#tokens) command = command.replaceAll(old, current)
    if (command.startsWith('scripts/lab ')) {
      const [, second] = /^[^-]*--name (\w+)/.exec(command) ?? []
      this.#second = second ?? this.#second
      const named = second !== undefined
        ? command.replace(/--name \w+/, `--name ${this.#lab.name}2`)
        : command.replace(/^scripts\/lab \w+/, words => `${words} --name ${this.#lab.name}`)
      return ['env', '-u', 'NODE_OPTIONS', 'bash', '-c', `cd ${ROOT}\n{ ${named}\n} 2>&1`]
    }
    const where = host === '' ? this.#lab.nodes[0]! : host
    const before = this.#typed.get(where) ?? []
    if (/^(?:\w+=\S|alias |export |cd )/.test(command)) {
      this.#typed.set(where, [...before, command])
      return null
    }
    const shell = (last: string) => this.#lab.words(where, ['bash', '-c', ['shopt -s expand_aliases',
      `mkdir -p ${EXAMPLE_DIRECTORY}`, `cd ${EXAMPLE_DIRECTORY}`, ...before, last].join('\n')])
    if (/[^&]&$/.test(command)) {
      // The job's process group ends with this shell: on a signal, or when ssh closes its input.
      const job = new Running(shell(`set -m; trap 'kill -- -$!' EXIT\n{ ${command.slice(0, -1)}\n} </dev/null & read`))
      this.#jobs.set(where, [...this.#jobs.get(where) ?? [], job])
      // The example generates its own traffic.
      if (/\b(?:ping|curl) /.test(command)) this.#ping = []
      return null
    }
    return shell(`{ ${command}\n} 2>&1`)
  }

  async #pingUntil(ended: Promise<unknown>): Promise<void> {
    let isOver = this.#ping.length === 0
    void ended.finally(() => { isOver = true })
    while (!isOver) await exec(this.#ping, COMMAND_MAX_MS)
  }

  #learnToken(page: readonly string[], printed: readonly string[]): void {
    const tokenIn = (lines: readonly string[]) => /TMTKN-\S+/.exec(lines.join('\n'))?.[0]
    const [old, current] = [tokenIn(page), tokenIn(printed)]
    if (old !== undefined && current !== undefined) this.#tokens.set(old, current)
  }
}

/** Writes the actual output into all documents that share these examples. */
export function writeOutputs(pages: readonly string[], outputs: ReadonlyMap<number, string[]>): void {
  for (const page of pages) {
    const text = readFileSync(join(ROOT, page), 'utf8')
    const lines = text.split('\n')
    for (const [n, { from, to }] of examplesOf(text).entries().toArray().reverse()) {
      const output = outputs.get(n)
      if (output !== undefined) lines.splice(from, to - from, ...output)
    }
    writeFileSync(join(ROOT, page), lines.join('\n'))
  }
}
