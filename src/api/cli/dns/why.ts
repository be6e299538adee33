// tapmesh dns why: how the answer to a name comes about.
import { type Command, Option } from 'commander'
import type { DnsWhyView } from '../../client.ts'
import { DNS_TYPES } from '../../limits.ts'
import { clientOf } from '../connect.ts'
import { addViewOptions, type ViewOptions, viewPrinter } from '../output.ts'
import { addExample } from '../words.ts'

type Options = ViewOptions & { task?: string; type?: typeof DNS_TYPES[number] }

export function define(command: Command): void {
  command
    .argument('<name>', 'name to resolve, or IP address for a reverse lookup')
    .option('--task <task>', 'resolve as this local task (default: a task attached to all networks)')
    .addOption(new Option('--type <type>', 'record type (default: A, or PTR for an address)')
      .choices(DNS_TYPES))
    .action(async (name: string, { task, type, ...options }: Options) => {
      const show = viewPrinter(options, whyText)
      show(await clientOf(command).dnsWhy({ name, task, type }))
    })
  addViewOptions(command, '{{.rcode}}')
  addExample(command, 'tapmesh dns why web', 'tapmesh dns why --task db tasks.web',
    'tapmesh dns why --type AAAA web', 'tapmesh dns why 10.0.1.3')
}

function whyText(view: DnsWhyView): string {
  const { name, type, task, networks, steps, rcode, answers, tookMs } = view
  const whose = task === null ? 'a task on all networks' : `task ${task}`
  const data = answers.map(answer =>
    `\n  ${answer.type} ${answer.data} (TTL ${answer.ttlSeconds} s)`)
  return [
    `${name} ${type}, queried by ${whose}: ${networks.join(', ') || 'no networks with DNS records'}`,
    ...steps.map((step, n) => `  ${n + 1}. ${step}`),
    `${rcode} in ${tookMs.toFixed(1)} ms${data.length === 0 ? ', no records' : ''}${data.join('')}`,
  ].join('\n')
}
