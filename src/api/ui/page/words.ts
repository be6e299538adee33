// All texts of the web UI, in two languages. Names chosen by users and programs are not translated.
import { DROP_REASONS } from '../../../daemon/diagnostics/counters/drops.ts'
import type { DropName } from '../../../path/counters.ts'
import type { DropItem, Port } from '../model.ts'
import type { TraceStepView, TraceView } from '../../client.ts'
import { CHECKS_ZH } from './checks-zh.ts'
import { DROPS_ZH, type DropTexts } from './drops-zh.ts'
import { withPort } from './format.ts'
import { HOP_EN, HOP_ZH } from './hop-words.ts'

export type Language = 'en' | 'zh'
export type Words = typeof en

const many = (count: number, one: string, more = `${one}s`): string => `${count} ${count === 1 ? one : more}`

/** These also grow in a healthy cluster, mostly from IPv6 neighbor solicitations for absent addresses. */
const COMMON: ReadonlySet<string> = new Set(['no_vtep', 'ingress_apart'])
/**
 * A task may send before all nodes know of its start, or after they know of its end, so a few such drops are normal.
 */
const COMMON_IF_FEW: ReadonlySet<string> = new Set(
  ['bad_vni', 'unknown_vtep', 'unknown_mac', 'unknown_source', 'wrong_vtep', 'vip_protocol'])
const FEW_FRAMES = 10

export function isCommonDrop({ frames, reason }: Pick<DropItem, 'frames' | 'reason'>): boolean {
  return COMMON.has(reason) || (COMMON_IF_FEW.has(reason) && frames < FEW_FRAMES)
}

export function isDenial({ reason }: Pick<DropItem, 'reason'>): boolean {
  return reason === 'policy_ingress' || reason === 'policy_egress'
}

/** A policy that denies a connection is doing its job, and so is a congestion signal. */
export function isAlarmingDrop(drop: Pick<DropItem, 'frames' | 'reason'>): boolean {
  return !isCommonDrop(drop) && !isDenial(drop) && drop.reason !== 'congestion'
}

/** The node itself lacks capacity, a route or a key. Other drops are caused by tasks, services or other nodes. */
const OF_THE_NODE: ReadonlySet<string> = new Set<DropName>(['tap_full', 'tap_queue_full', 'underlay_full',
  'underlay_receive_full', 'underlay_unreachable', 'underlay_too_large', 'underlay_refused', 'vip_no_flow', 'vip_ports',
  'policy_table_full', 'sealed_no_key', 'sealed_unknown_key'])

export function isNodeFault({ reason }: Pick<DropItem, 'reason'>): boolean {
  return OF_THE_NODE.has(reason)
}

/** A reason that only a newer release has is shown by name. */
function dropIn(texts: DropTexts, reason: string): DropTexts[DropName] {
  return Object.hasOwn(texts, reason) ? texts[reason as DropName] : { description: reason, remedy: '' }
}

/** English uses the daemon's own texts for a trace; another language builds its sentences from these facts. */
type StepFacts = Readonly<{ step: TraceStepView; from: string; to: string; peer: string; isTranslated: boolean }>

type Check = NonNullable<TraceStepView['checks']>[number]

const en = {
  language: 'English',
  views: { map: 'Map', nodes: 'Nodes', services: 'Services', networks: 'Networks', policies: 'Policies', trace: 'Trace',
    health: 'Health', search: 'Search' },
  label: {
    name: 'Name', kind: 'Kind', stack: 'Stack', service: 'Service', task: 'Task',
    tasks: 'Tasks', node: 'Node', network: 'Network', policy: 'Policy', state: 'State',
    since: 'Since', role: 'Role', availability: 'Availability', version: 'Version', addresses: 'Addresses',
    floating: 'Floating addresses',
    floatingAddress: 'Floating address',
    vips: 'Virtual IPs', ports: 'Published ports', update: 'Last update', details: 'Details', logs: 'Logs',
    subnets: 'Subnets', encryption: 'Encryption', options: 'Options', mode: 'Mode', targets: 'Applies to',
    ingress: 'Allows from', egress: 'Allows to', lastSeen: 'Last seen', actions: 'Actions',
    image: 'Image', limits: 'Limits', reservations: 'Reservations', constraints: 'Constraints',
  },
  /** A role, state or option, as the API names it. */
  term: (term: string) => term,
  healthy: 'Healthy',
  healthUnknown: 'Health unknown',
  problems: (count: number) => many(count, 'problem'),
  problemsTitle: 'Current problems',
  problem: {
    majority: (names: string) => `No majority of managers: ${names} down`,
    node: (name: string) => `${name} is down`,
    host: (name: string) => `${name}: traffic is blocked`,
    doctor: (name: string) => `${name}: a check failed`,
    job: (name: string) => `${name}: job failed`,
    crashLoop: (name: string) => `${name} keeps restarting`,
    restarts: (name: string) => `${name}: a task crashed`,
    refused: (connection: string) => `${connection}: refused`,
    unanswered: (connection: string) => `${connection}: no response`,
    update: (name: string) => `${name}: update failed`,
    rollback: (name: string) => `${name}: update rolled back`,
  },
  information: 'Info',
  deniedAsConfigured: (count: number) => `Network policies recently denied ${many(count, 'kind')} of connection`,
  checkedAt: (time: string) => `Last run: ${time}`,
  searchHint: 'Search names, addresses, ports',
  results: (count: number) => many(count, 'result'),
  missing: (name: string) => `“${name}” was not found. It may have been removed.`,
  none: 'None.',
  ready: 'ready',
  encrypted: 'encrypted',
  notEncrypted: 'not encrypted',
  noNetworks: 'No overlay networks yet. To create one, run:',
  noPolicies: 'No network policies yet. To record the connections of a service without blocking any, run:',
  enforced: 'enforced',
  notRestricted: 'not restricted',
  nothingAllowed: 'nothing',
  withoutStack: 'Services without a stack',
  showOnMap: 'Show on map',
  exitCode: (code: number) => `exit code ${code}`,
  logsNeedToken: 'Logs can contain secrets, so they appear only with tapmesh ui --token. In a terminal, run:',
  noOutput: 'No output.',
  lastOutput: (node: string) => `Its last output, on ${node}:`,
  readOutput: 'To read its output, run:',
  hostProgram: 'none (runs a program of the host)',
  /** The daemon writes the errors of tasks in English. */
  taskError: (error: string) => error,
  /** A heading for the findings of a check, which the nodes write in English. */
  checkTitle: (_check: string) => '',
  allTasks: 'Show all tasks',
  pause: 'Pause',
  listeningPort: (service: string) => `TCP port on which ${service} listens`,
  asking: 'Connecting to the daemon…',
  nodes: (count: number) => many(count, 'node'),
  services: (count: number) => many(count, 'service'),
  tasks: (count: number) => many(count, 'task'),
  agree: 'all nodes in sync',
  apart: (names: string) => `out of sync: ${names}`,
  alone: 'not in a cluster',
  cluster: (name: string) => `cluster ${name}`,
  theme: { auto: 'System theme', light: 'Light', dark: 'Dark' },
  lost: 'Cannot reach the web UI server. Showing stale data while reconnecting.',
  daemonLost: (why: string) => `Showing stale data: ${why}`,
  tokenTitle: 'Token required',
  tokenHelp: 'Copy it from after “#token=” in the link printed by tapmesh ui, or from the file given to --token-file.',
  token: 'Token',
  open: 'Open',
  picture: 'Nodes, tasks and traffic',
  manyNodes: 'Nodes (darker nodes send more traffic)',
  in: 'in',
  out: 'out',
  down: 'down',
  noTasks: 'no tasks',
  more: (count: number) => `${count} more`,
  fewer: 'show less',
  flows: 'Busiest links',
  noFlows: 'No traffic between nodes.',
  sent: 'Sent to other nodes',
  now: 'now',
  ago: (seconds: number) => `${seconds} s ago`,
  allNodes: 'all nodes',
  servicesTitle: 'Services',
  noServices: 'No services yet. To create one, run:',
  running: (running: number, wanted: number, isGlobal = false) =>
    wanted > 0 ? `${running}/${wanted} running` : isGlobal ? 'no eligible node' : 'scaled to 0',
  completed: (count: number) => `${count} completed`,
  port: (port: Port) => `port ${mappingOf(port)}`,
  oneMore: (name: string) => `Scale up ${name}`,
  oneLess: (name: string) => `Scale down ${name}`,
  on: (node: string) => `on ${node}`,
  dropsTitle: 'Dropped in the last minute',
  drop: (frames: number, reason: string) => `${many(frames, 'frame')}: ${dropIn(DROP_REASONS, reason).description}`,
  remedy: (reason: string) => dropIn(DROP_REASONS, reason).remedy,
  dropped: (frames: number) => `${frames} dropped`,
  commonDrop: 'normal when tasks start or stop',
  policiesTitle: 'Network policies',
  audit: 'audit',
  direction: { ingress: 'ingress', egress: 'egress' },
  wholeNetwork: (name: string) => `all tasks in network ${name}`,
  denialsTitle: 'Recently denied connections',
  noDenials: 'None in the last 10 minutes.',
  denialColumns: ['Verdict', 'From', 'To', 'Port', 'Network', 'Policy', 'Total'],
  denied: 'denied',
  audited: 'would be denied',
  severalAddresses: 'other addresses',
  noHolder: 'no node',
  egressInterface: 'egress interface',
  suggest: 'To get rules that allow the audited connections, run:',
  packet: 'Packet trace',
  pick: 'Enter the source and the destination, or click two tasks in the Nodes view.',
  pickOnNodes: 'To trace a packet, click the source task and then the destination task.',
  from: 'From',
  fromAnybody: 'any',
  to: 'To',
  protocol: 'Protocol',
  ping: 'ping',
  destinationPort: 'Port',
  follow: 'Trace',
  stop: 'Stop',
  waits: (what: string) => `Waiting for a matching packet${what === '' ? '' : `: ${what}`}.`,
  simulated: 'Simulated with the current forwarding tables and policies. This does not check whether a process listens.',
  sentOne: 'Sent a test packet from this node.',
  sendOne: (node: string) => node === '' ? 'To send one, run:' : `To send one, run on ${node}:`,
  followTo: (name: string) => `Trace a packet to ${name}`,
  copy: 'Copy',
  copied: 'Copied',
  nextStep: (node?: string) => node === undefined ? 'Next step:' : `Next step, on ${node}:`,
  traced: 'Traced packets',
  hop: HOP_EN,
  verdict: ({ from, outcome, protocol, to, verdict }: TraceView, time: string) =>
    `${protocol === 'icmp' ? 'ping' : protocol} ${from} → ${to} · ${outcome}${
      verdict === 'answered' || verdict === 'refused' ? ` in ${time}` : ''}`,
  step: ({ step }: StepFacts) => step.text,
  clocks: (micros: string) => `Node clocks are aligned to within ${micros}.`,
  ways: 'Three packet paths in this cluster',
  way1: 'Task to task',
  way2: 'To a service',
  way3: 'To a published port',
  way1Text: (a: string, b: string, node1: string, node2: string, vni: number) => node1 === node2
    ? `${a} and ${b} both run on ${node1}, so frames are switched locally and never leave the host.`
    : `${a} sends an Ethernet frame. ${node1} encapsulates it in VXLAN with VNI ${vni} and sends it to ${node2} over `
      + `UDP. ${node2} decapsulates it and delivers it to ${b}.`,
  way2Text: (a: string, service: string, vip: string, node: string, count: number) =>
    `${vip} is the virtual IP of service ${service}. For each new connection from ${a}, ${node} selects a backend `
      + `(${count} available) and rewrites the destination address.`,
  way3Text: (service: string, port: number, node: string, isAway: boolean, address: string | null) =>
    (address === null ? `Every node listens on port ${port}. ` : `Port ${port} is published on ${address}, which ${node} holds. `)
      + `${node}${isAway ? ', which runs no task of this service,' : ''} accepts the `
      + `connection and forwards it to a task of ${service}. Replies return along the same path.`,
  outer: 'outer header',
  inner: 'inner header',
  chosen: 'after NAT',
  asked: 'original',
  client: 'client',
  way1None: 'This path needs two tasks in one network. To start one, run:',
  way2None: 'Create a service to see this path:',
  way3None: 'Create a service with a published port to see this path:',
  doctor: 'Diagnostics',
  doctorAbout: 'Runs tapmesh doctor on all nodes to check tunnels, firewalls, MTU, clocks, tables and more. Takes '
    + 'about 10 seconds, and repeats every few minutes while the web UI is open.',
  doctorLook: 'Run checks',
  doctorLooks: 'Checking…',
  doctorFine: (checks: number, nodes: number) =>
    `✓ ${many(checks, 'check')} on ${many(nodes, 'node')} found no problems.`,
  severity: { error: 'Error', warning: 'Warning' },
  notes: 'Incomplete data',
  worker: (node: string) =>
    `${node} is a worker and reports only its own traffic. Open the web UI on a manager to see the whole cluster.`,
}

const TERMS_ZH: Readonly<Record<string, string>> = {
  manager: '管理节点', worker: '工作节点', Active: '可调度', Pause: '暂停调度', Drain: '排空',
  ingress: '入口网络', attachable: '可接入', internal: '内部网络', 'default-deny': '默认拒绝',
  pending: '等待中', assigned: '已分配', preparing: '准备中', starting: '启动中', running: '运行中',
  draining: '排空中', complete: '已完成', shutdown: '已停止', failed: '失败', rejected: '被拒绝',
}

const DIRECTIONS_ZH = { ingress: '入站', egress: '出站' }

function checkInChinese({ direction, isReply, policy, verdict }: Check): string {
  if (verdict === 'denied') return `；${DIRECTIONS_ZH[direction]}受策略 ${policy} 限制`
  if (verdict === 'audited') return `；审计策略 ${policy} 生效后将拒绝此${DIRECTIONS_ZH[direction]}连接`
  return `；策略 ${policy} 允许${isReply ? '应答' : DIRECTIONS_ZH[direction]}`
}

const zh: Words = {
  language: '简体中文',
  views: { map: '拓扑', nodes: '节点', services: '服务', networks: '网络', policies: '策略', trace: '跟踪',
    health: '健康', search: '搜索' },
  label: {
    name: '名称', kind: '类型', stack: '堆栈', service: '服务', task: '任务',
    tasks: '任务', node: '节点', network: '网络', policy: '策略', state: '状态',
    since: '起始时间', role: '角色', availability: '可用性', version: '版本', addresses: '地址',
    floating: '浮动地址',
    floatingAddress: '浮动地址',
    vips: '虚拟 IP', ports: '发布端口', update: '最近更新', details: '详情', logs: '日志',
    subnets: '子网', encryption: '加密', options: '选项', mode: '模式', targets: '作用对象',
    ingress: '允许的来源', egress: '允许的目标', lastSeen: '最近出现', actions: '操作',
    image: '镜像', limits: '资源限制', reservations: '资源预留', constraints: '放置约束',
  },
  term: term => TERMS_ZH[term] ?? term,
  healthy: '运行正常',
  healthUnknown: '状态未知',
  problems: count => `${count} 个问题`,
  problemsTitle: '当前问题',
  problem: {
    majority: names => `管理节点未达多数：${names} 离线`,
    node: name => `${name} 已离线`,
    host: name => `${name}：流量受阻`,
    doctor: name => `${name}：检查未通过`,
    job: name => `${name}：作业失败`,
    crashLoop: name => `${name} 反复重启`,
    restarts: name => `${name}：任务崩溃`,
    refused: connection => `${connection}：连接被拒`,
    unanswered: connection => `${connection}：无应答`,
    update: name => `${name}：更新失败`,
    rollback: name => `${name}：更新已回滚`,
  },
  information: '信息',
  deniedAsConfigured: count => `网络策略最近拒绝了 ${count} 类连接`,
  checkedAt: time => `上次检查：${time}`,
  searchHint: '搜索名称、地址、端口',
  results: count => `${count} 个结果`,
  missing: name => `未找到“${name}”，它可能已被删除。`,
  none: '无。',
  ready: '就绪',
  encrypted: '已加密',
  notEncrypted: '未加密',
  noNetworks: '暂无覆盖网络。运行以下命令创建：',
  noPolicies: '暂无网络策略。运行以下命令，可记录服务的连接而不拦截：',
  enforced: '已生效',
  notRestricted: '不限制',
  nothingAllowed: '无',
  withoutStack: '不属于堆栈的服务',
  showOnMap: '在拓扑图中查看',
  exitCode: code => `退出码 ${code}`,
  logsNeedToken: '日志可能包含敏感信息，仅在使用 tapmesh ui --token 时显示。也可在终端运行：',
  noOutput: '暂无输出。',
  lastOutput: node => `该任务在 ${node} 上的最后输出：`,
  readOutput: '运行以下命令查看其输出：',
  hostProgram: '无（运行主机上的程序）',
  taskError: error => error.replace(/task: non-zero exit \((\d+)\)/, '任务异常退出（退出码 $1）'),
  checkTitle: check => Object.hasOwn(CHECKS_ZH, check) ? CHECKS_ZH[check as keyof typeof CHECKS_ZH] : '',
  allTasks: '显示所有任务',
  pause: '暂停',
  listeningPort: service => `${service} 监听的 TCP 端口`,
  asking: '正在连接守护进程…',
  nodes: count => `${count} 个节点`,
  services: count => `${count} 个服务`,
  tasks: count => `${count} 个任务`,
  agree: '所有节点已同步',
  apart: names => `尚未同步：${names}`,
  alone: '未加入集群',
  cluster: name => `集群 ${name}`,
  theme: { auto: '跟随系统', light: '浅色', dark: '深色' },
  lost: '无法连接 Web UI 服务器，正在重连。当前显示的数据已过期。',
  daemonLost: why => `当前显示的数据已过期：${why}`,
  tokenTitle: '需要令牌',
  tokenHelp: '请从 tapmesh ui 输出的链接中复制“#token=”之后的内容，或查看 --token-file 指定的文件。',
  token: '令牌',
  open: '打开',
  picture: '节点、任务与流量',
  manyNodes: '节点（颜色越深，发送流量越大）',
  in: '接收',
  out: '发送',
  down: '离线',
  noTasks: '暂无任务',
  more: count => `还有 ${count} 个`,
  fewer: '收起',
  flows: '流量最大的链路',
  noFlows: '节点之间暂无流量。',
  sent: '发往其他节点',
  now: '现在',
  ago: seconds => `${seconds} 秒前`,
  allNodes: '所有节点',
  servicesTitle: '服务',
  noServices: '暂无服务。运行以下命令创建：',
  running: (running, wanted, isGlobal) =>
    wanted > 0 ? `${running}/${wanted} 运行中` : isGlobal ? '无符合条件的节点' : '已缩容至 0',
  completed: count => `${count} 个已完成`,
  port: port => `端口 ${mappingOf(port)}`,
  oneMore: name => `扩容 ${name}`,
  oneLess: name => `缩容 ${name}`,
  on: node => `位于 ${node}`,
  dropsTitle: '最近一分钟的丢包',
  drop: (frames, reason) => `${frames} 帧：${dropIn(DROPS_ZH, reason).description}`,
  remedy: reason => dropIn(DROPS_ZH, reason).remedy,
  dropped: frames => `丢弃 ${frames} 帧`,
  commonDrop: '任务启动或停止时属正常现象',
  policiesTitle: '网络策略',
  audit: '审计',
  direction: DIRECTIONS_ZH,
  wholeNetwork: name => `网络 ${name} 中的所有任务`,
  denialsTitle: '最近被拒绝的连接',
  noDenials: '最近 10 分钟内没有。',
  denialColumns: ['结果', '源', '目标', '端口', '网络', '策略', '累计'],
  denied: '已拒绝',
  audited: '将被拒绝',
  noHolder: '无节点持有',
  severalAddresses: '其他地址',
  egressInterface: '出口接口',
  suggest: '运行以下命令，生成允许这些被审计连接的规则：',
  packet: '数据包跟踪',
  pick: '输入源和目标，或在节点视图中依次点击两个任务。',
  pickOnNodes: '依次点击源任务和目标任务，即可跟踪数据包。',
  from: '源',
  fromAnybody: '任意',
  to: '目标',
  protocol: '协议',
  ping: 'ping',
  destinationPort: '端口',
  follow: '跟踪',
  stop: '停止',
  waits: what => `正在等待匹配的数据包${what === '' ? '' : `：${what}`}。`,
  sentOne: '已从本节点发送测试数据包。',
  sendOne: node => node === '' ? '运行以下命令发送：' : `在 ${node} 上运行以下命令发送：`,
  followTo: name => `跟踪发往 ${name} 的数据包`,
  copy: '复制',
  copied: '已复制',
  nextStep: node => node === undefined ? '下一步：' : `下一步（在 ${node} 上运行）：`,
  traced: '已跟踪的数据包',
  hop: HOP_ZH,
  verdict: ({ from, micros, protocol, to, verdict }, time) => {
    const end = { answered: '已应答', refused: '被拒绝', delivered: '已送达', dropped: '被丢弃', lost: '丢失',
      left: '已发出' }[verdict]
    return `${protocol === 'icmp' ? 'ping' : protocol} ${from} → ${to} · ${end}${
      micros === null || verdict === 'dropped' || verdict === 'lost' || verdict === 'left' ? '' : ` ${time}`}`
  },
  step: ({ from, isTranslated, peer, step, to }) => {
    const choice = step.balancer?.choice
    const how = step.isNewFlow ? `新连接，${choice ? HOP_ZH.schedulers[choice.scheduler] : ''}选中` : '已有连接，发往'
    const backend = to === step.to ? to : `${to.replace(/:\d+$/, '')}（${step.to}）`
    const chosen = !isTranslated ? '' : step.isAnswer ? `源地址改写为 ${step.from}，` : `${how} ${backend}，`
    const checks = step.checks?.map(checkInChinese).join('') ?? ''
    switch (step.what) {
      case 'from-task': return step.isAnswer ? `${from} 应答` : `${from} 发往 ${to}`
      case 'from-tunnel': return `收到来自 ${peer} 的数据包`
      case 'to-task': return `${chosen}送达 ${to}${checks}`
      case 'to-tunnel': return `${chosen}经隧道发往 ${peer}${checks}`
      case 'dropped': return `被丢弃：${dropIn(DROPS_ZH, step.reason ?? '').description}${checks}`
      case 'answered': return `${step.node} 代为应答`
      default: return '未到达'
    }
  },
  simulated: '以下是根据当前转发表和策略模拟的结果，无法判断是否有进程在监听。',
  clocks: micros => `各节点时钟的对齐误差在 ${micros} 以内。`,
  ways: '本集群中的三种数据包路径',
  way1: '任务到任务',
  way2: '访问服务',
  way3: '访问发布端口',
  way1Text: (a, b, node1, node2, vni) => node1 === node2
    ? `${a} 和 ${b} 都运行在 ${node1} 上，帧在本机交换，不会离开主机。`
    : `${a} 发出以太网帧。${node1} 将其封装为 VXLAN 报文（VNI ${vni}），通过 UDP 发往 ${node2}。`
      + `${node2} 解封装后交给 ${b}。`,
  way2Text: (a, service, vip, node, count) =>
    `${vip} 是服务 ${service} 的虚拟 IP。${a} 每发起一个新连接，${node} 就从 ${count} 个后端中选择一个，并改写目的地址。`,
  way3Text: (service, port, node, isAway, address) =>
    (address === null ? `每个节点都监听端口 ${port}。` : `端口 ${port} 发布在 ${address} 上，该地址由 ${node} 持有。`)
      + `${node}${isAway ? '（未运行该服务的任务）' : ' '}接受连接后转发给 ${service} 的某个任务，响应沿原路径返回。`,
  outer: '外层报头',
  inner: '内层报头',
  chosen: 'NAT 之后',
  asked: '原始',
  client: '客户端',
  way1None: '此路径需要同一网络中的两个任务。运行以下命令启动一个：',
  way2None: '创建服务即可查看此路径：',
  way3None: '创建带发布端口的服务即可查看此路径：',
  doctor: '诊断',
  doctorAbout: '在所有节点上运行 tapmesh doctor，检查隧道、防火墙、MTU、时钟、数据表等，约需 10 秒。Web UI 打开期间每隔几分钟自动运行。',
  doctorLook: '开始检查',
  doctorLooks: '正在检查…',
  doctorFine: (checks, nodes) => `✓ ${nodes} 个节点上的 ${checks} 项检查均未发现问题。`,
  severity: { error: '错误', warning: '警告' },
  notes: '数据不完整',
  worker: node => `${node} 是工作节点，只能显示自身的流量。如需查看整个集群，请在管理节点上打开 Web UI。`,
}

export const WORDS: Readonly<Record<Language, Words>> = { en, zh }

/** The first of the browser's languages that the web UI supports. */
export function languageOf(languages: readonly string[]): Language {
  for (const language of languages) {
    if (/^zh\b/i.test(language)) return 'zh'
    if (/^en\b/i.test(language)) return 'en'
  }
  return 'en'
}

/** "8080 → 80", "127.0.0.1:53 → 5353/udp" */
function mappingOf({ hostIp, protocol, published, target }: Port): string {
  return `${hostIp === undefined ? published : withPort(hostIp, published)} → ${target}${protocol === 'tcp' ? '' : `/${protocol}`}`
}
