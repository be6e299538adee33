// The texts of the service map, in English and Chinese.
import type { ClusterFlowView, FlowVerdict } from '../../../client.ts'
import type { Language } from '../words.ts'
import { type Box, type Edge, type Graph, SEVERAL } from './graph.ts'

export type MapWords = typeof en

/** With the style of the line, these distinguish verdicts without color. */
export const SYMBOLS: Readonly<Record<FlowVerdict, string>> = { answered: '✓', refused: '✕', unanswered: '?',
  denied: '⊘' }

const en = {
  title: 'Service map',
  keys: 'Drag or use the arrow keys to pan; scroll or press + and − to zoom.',
  focus: 'Focus',
  everything: 'Whole cluster',
  showAll: 'Show the whole cluster',
  groupsTitle: 'Groups',
  problems: 'Problems',
  problemsOnly: 'Problems only',
  noProblems: 'No failing services or connections',
  list: 'List',
  rearrange: 'Rearrange',
  zoomIn: 'Zoom in',
  zoomOut: 'Zoom out',
  fit: 'Fit to screen',
  close: 'Close',
  details: 'Details',
  loading: 'Collecting connections…',
  noFlows: 'No connections seen yet. They are collected while the web UI is visible.',
  noMatch: 'Nothing matches this filter.',
  gone: 'The selected item is not on the map. A connection appears once it has traffic.',
  labels: 'Labels show the port and new connections per second.',
  ports: 'Labels show the port.',
  dense: 'Select a service or a stack to see ports and rates.',
  omitted: (count: number) => `Flows not shown: ${count}. To list all, run tapmesh flows.`,
  failed: (why: string) => `Cannot update the connections: ${why}`,
  groups: { services: 'Services', tasks: 'Standalone tasks', nodes: 'Nodes', clients: 'Clients', outside: 'Outside',
    sources: 'Sources', destinations: 'Destinations' },
  kinds: { service: 'service', task: 'task', pod: 'pod', node: 'node', client: 'client', outside: 'outside',
    stack: 'stack', namespace: 'namespace' },
  several: { client: 'any address', outside: 'other addresses' },
  verdicts: { answered: 'answered', refused: 'refused', unanswered: 'unanswered', denied: 'denied' },
  failures: { job: 'job failed', crashLoop: 'keeps restarting', restarts: 'crashed', update: 'update failed' },
  noBackend: 'no available task',
  lookup: 'name lookup',
  audited: 'would be denied',
  connection: 'Connection',
  verdict: 'Verdict',
  rate: 'New connections',
  count: 'Connections',
  lastSeen: 'Last seen',
  network: 'Network',
  egress: 'egress interface',
  incoming: 'Incoming',
  outgoing: 'Outgoing',
  idle: 'No connections seen',
  openService: 'Tasks and logs',
  cause: ({ direction, hasNoBackend, port, protocol, verdict }: ClusterFlowView, from: string, to: string): string => ({
    answered: `${to} responds.`,
    refused: hasNoBackend
      ? `${to} has no available task, so ${
        protocol === 'dns' ? 'its name does not resolve' : 'the load balancer refuses the connection'
      }.`
      : `${to} refuses the connection. Check that a process listens on ${
        port === null ? 'these ports' : `port ${port}/${protocol}`
      }, and not only on localhost.`,
    unanswered: `${to} does not reply. It may be down or behind a firewall${
      protocol === 'udp' ? ', or the protocol has no replies' : ''
    }.`,
    denied: direction === 'egress' ? `No egress rule of ${from} allows this connection.`
      : `No ingress rule of ${to} allows this connection.`,
  }[verdict]),
  deniedBy: 'Deciding policies:',
  auditedBy: 'Audit policies:',
  allow: 'To allow it, run on a manager:',
  byAddress: 'This rule selects a task by its address, which another task may get later. For a rule by label, '
    + 'label the task and open the web UI with --token.',
  suggest: 'For rules that allow it, run:',
  editObject: (name: string) =>
    `To allow it, add a rule to the Kubernetes NetworkPolicy ${name}. For suggestions, run:`,
  traceAgain: 'Trace again',
}

const zh: MapWords = {
  title: '服务拓扑',
  keys: '拖动或按方向键平移；滚动或按 + 和 − 缩放。',
  focus: '聚焦',
  everything: '整个集群',
  showAll: '显示整个集群',
  groupsTitle: '分组',
  problems: '问题',
  problemsOnly: '只看问题',
  noProblems: '没有故障服务或失败的连接',
  list: '列表',
  rearrange: '重新排列',
  zoomIn: '放大',
  zoomOut: '缩小',
  fit: '适应屏幕',
  close: '关闭',
  details: '详情',
  loading: '正在采集连接…',
  noFlows: '尚未观察到连接。仅在 Web UI 可见时采集连接。',
  noMatch: '没有符合筛选条件的内容。',
  gone: '所选对象不在图中。连接产生流量后才会显示。',
  labels: '标签显示端口和每秒新建连接数。',
  ports: '标签显示端口。',
  dense: '选择服务或堆栈可查看端口和速率。',
  omitted: count => `另有 ${count} 条流未显示。运行 tapmesh flows 可查看全部。`,
  failed: why => `无法更新连接：${why}`,
  groups: { services: '服务', tasks: '独立任务', nodes: '节点', clients: '客户端', outside: '集群外部', sources: '来源',
    destinations: '目标' },
  kinds: { service: '服务', task: '任务', pod: 'Pod', node: '节点', client: '客户端', outside: '集群外部',
    stack: '堆栈', namespace: '命名空间' },
  several: { client: '任意地址', outside: '其他地址' },
  verdicts: { answered: '已应答', refused: '连接被拒', unanswered: '无应答', denied: '策略拒绝' },
  failures: { job: '作业失败', crashLoop: '反复重启', restarts: '发生崩溃', update: '更新失败' },
  noBackend: '无可用任务',
  lookup: '名称解析',
  audited: '将被拒绝',
  connection: '连接',
  verdict: '结果',
  rate: '新建连接',
  count: '连接数',
  lastSeen: '最近出现',
  network: '网络',
  egress: '出口接口',
  incoming: '入站',
  outgoing: '出站',
  idle: '未观察到连接',
  openService: '任务和日志',
  cause: ({ direction, hasNoBackend, port, protocol, verdict }, from, to) => ({
    answered: `${to} 正常应答。`,
    refused: hasNoBackend ? `${to} 没有可用的任务，${protocol === 'dns' ? '其名称无法解析' : '负载均衡器拒绝了连接'}。`
      : `${to} 拒绝了连接。请检查是否有进程监听${
        port === null ? '这些端口' : `端口 ${port}/${protocol}`
      }，且不是只监听 localhost。`,
    unanswered: `${to} 没有应答，可能已停止或被防火墙拦截${protocol === 'udp' ? '，也可能该协议本身没有应答' : ''}。`,
    denied: direction === 'egress' ? `${from} 没有允许此连接的出站规则。` : `${to} 没有允许此连接的入站规则。`,
  }[verdict]),
  deniedBy: '生效的策略：',
  auditedBy: '审计策略：',
  allow: '如需允许，请在管理节点上运行：',
  byAddress:
    '此规则按地址选择任务，该地址以后可能分配给其他任务。如需按标签选择，请为任务添加标签，并使用 --token 打开 Web UI。',
  suggest: '如需生成允许此连接的规则，请运行：',
  editObject: name => `如需允许，请在 Kubernetes NetworkPolicy ${name} 中添加规则。如需建议，请运行：`,
  traceAgain: '重新跟踪',
}

export const MAP_WORDS: Readonly<Record<Language, MapWords>> = { en, zh }

export function nameOf({ kind, name }: Box, text: MapWords): string {
  return name === SEVERAL ? text.several[kind === 'client' ? kind : 'outside'] : name
}

export function endsOf({ from, to }: Edge, { boxes }: Graph, text: MapWords): string {
  return `${nameOf(boxes.get(from)!, text)} → ${nameOf(boxes.get(to)!, text)}`
}

export type Outcome = Pick<Edge, 'hasNoBackend' | 'isAudited' | 'verdict'>

export function verdictOf({ hasNoBackend, isAudited, verdict }: Outcome, text: MapWords): string {
  return (hasNoBackend ? text.noBackend : text.verdicts[verdict]) + (isAudited ? ` (${text.audited})` : '')
}

export function portText({ port }: Edge, text: MapWords): string {
  return port === 'dns' ? text.lookup : port
}

export function groupTitle(group: string, text: MapWords): Readonly<{ name: string; kind: string }> {
  const [, kind, name] = /^(stack|namespace):(.*)$/s.exec(group) ?? []
  return name === undefined ? { name: text.groups[group as keyof MapWords['groups']], kind: '' }
    : { name, kind: text.kinds[kind as 'stack' | 'namespace'] }
}

/** "0.4/s", "12/s", "1.2k/s" */
export function rateText(perSecond: number): string {
  const [value, unit] = perSecond < 1000 ? [perSecond, ''] : [perSecond / 1000, 'k']
  return `${Number(value.toFixed(value < 10 ? 1 : 0))}${unit}/s`
}
