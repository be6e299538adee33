// All that the page says, in two languages. What people and programs have named stands in it as it is.
import type { DropName } from '../../../path/counters.ts'
import type { DropItem } from '../model.ts'
import type { TraceStepView, TraceView } from '../../client.ts'

export type Language = 'en' | 'zh'
export type Words = typeof en

const many = (count: number, one: string, more = `${one}s`): string => `${count} ${count === 1 ? one : more}`

/** Of frames that were dropped: "12 frames: TEXT". */
const DROPS: Readonly<Record<DropName, readonly [en: string, zh: string]>> = {
  malformed: ['their headers are broken', '报文头已损坏'],
  bad_flags: ['they are no valid VXLAN', '不是有效的 VXLAN 报文'],
  bad_vni: ['this node has no task in their network', '本节点在该网络中没有任务'],
  unknown_vtep: ['they came from an address that is no node of the network', '来源地址不是该网络的节点'],
  spoofed_mac: ['a task used a MAC address that is not its own', '任务使用了不属于自己的 MAC 地址'],
  spoofed_address: ['a task used an address that is not its own', '任务使用了不属于自己的 IP 地址'],
  source_is_local: ['another node sent them in the name of a task of this one', '其他节点冒用了本节点任务的地址'],
  source_is_group: ['their sender has the MAC address of a group', '来源是组播 MAC 地址'],
  too_large: ['they were larger than the network takes', '超过了网络的 MTU'],
  unknown_mac: ['nobody on this node has their MAC address', '本节点没有该 MAC 地址'],
  no_vtep: ['they were for nobody in the network', '网络中没有接收者'],
  to_itself: ['a task sent them to itself', '任务发给了自己'],
  ecn_congestion: ['a router on the way was full', '途中的路由器拥塞'],
  tap_full: ['the task had no room for more', '任务来不及接收'],
  tap_down: ['the device of the task is gone', '任务的网卡已不存在'],
  underlay_full: ['this host had no room to send more', '主机的发送队列已满'],
  underlay_unreachable: ['this host has no way to the other node', '主机无法到达对方节点'],
  underlay_too_large: ['they were larger than the way to the other node takes', '超过了到对方节点的路径 MTU'],
  underlay_refused: ['the kernel of this host did not send them', '主机内核拒绝发送'],
  truncated: ['they came cut off', '收到的数据报被截断'],
  underlay_receive_full: ['this host had no room to receive them', '主机的接收缓冲区已满'],
  tap_queue_full: ['a task sent more than this node could take', '任务发送过快，队列已满'],
  wrong_vtep: ['they came from one node in the name of a task of another', '来自错误的节点'],
  unknown_source: ['no task of the network has their source address', '网络中没有任务使用该来源地址'],
  unknown_address: ['nobody in the network has the address that was asked for', '网络中没有任务使用所询问的地址'],
  vip_no_backend: ['no task of the service takes connections', '该服务没有可接受连接的任务'],
  vip_protocol: ['the address of a service takes TCP, UDP and pings only', '服务地址只接受 TCP、UDP 和 ping'],
  vip_fragment: ['the first part of their datagram was not seen', '未见到该数据报的第一个分片'],
  vip_no_flow: ['they belong to a connection that this node does not know', '所属连接在本节点上没有记录'],
  vip_ports: ['all ports to the task are in use', '到该任务的端口已用尽'],
  ingress_apart: ['tasks do not meet in the network of published ports', '任务之间不能通过发布端口的网络互访'],
  ingress_no_flow: ['no service has this port, or the connection is not known', '没有服务使用该端口，或连接没有记录'],
  fault_lost: ['lost on purpose, by tapmesh fault', '由 tapmesh fault 有意丢弃'],
  not_sealed: ['in clear, but the network is sealed', '网络已加密，收到的却是明文'],
  sealed_no_key: ['no key in common with the other node', '与对方节点没有共同的密钥'],
  sealed_unknown_key: ['sealed by a key that is not here', '加密所用的密钥不在本节点'],
  sealed_bad_tag: ['changed on its way, or forged', '途中被篡改或系伪造'],
  sealed_replayed: ['it has come before', '重放的数据包'],
  sealed_incomplete: ['other pieces of it did not come', '其余分片未到达'],
  fault_queue_full: ['too much waits that tapmesh fault delays', 'tapmesh fault 延迟的队列已满'],
  too_many_tags: ['they have more than two VLAN tags', 'VLAN 标签超过两层'],
}
/** These grow on a healthy cluster, too: mostly questions of IPv6 for neighbours that are not there. */
const COMMON: ReadonlySet<string> = new Set(['no_vtep', 'ingress_apart'])
/** A task that begins or ends may speak before all nodes know of it, or after that: a few frames are no fault. */
const COMMON_IF_FEW: ReadonlySet<string> = new Set(
  ['bad_vni', 'unknown_vtep', 'unknown_mac', 'unknown_source', 'wrong_vtep', 'vip_protocol'])
const FEW_FRAMES = 10

export function isCommonDrop({ frames, reason }: Pick<DropItem, 'frames' | 'reason'>): boolean {
  return COMMON.has(reason) || (COMMON_IF_FEW.has(reason) && frames < FEW_FRAMES)
}

function dropText(reason: string, language: 0 | 1): string {
  return Object.hasOwn(DROPS, reason) ? DROPS[reason as DropName][language] : reason
}

/** Texts of a trace are the daemon's own; another language has sentences of its own for them. */
type StepFacts = Readonly<{ step: TraceStepView; from: string; to: string; peer: string; isTranslated: boolean }>

const en = {
  language: 'English',
  asking: 'Asking the daemon…',
  nodes: (count: number) => many(count, 'node'),
  services: (count: number) => many(count, 'service'),
  tasks: (count: number) => many(count, 'task'),
  agree: 'all nodes agree',
  apart: (names: string) => `not in step: ${names}`,
  alone: 'in no cluster',
  cluster: (name: string) => `cluster ${name}`,
  theme: { auto: 'Light or dark as the system', light: 'Light', dark: 'Dark' },
  lost: 'The page’s server does not answer; what you see is old. It is asked again and again.',
  daemonLost: (why: string) => `What you see is old: ${why}`,
  tokenTitle: 'A token is needed',
  tokenHelp: 'It stands behind “#token=” in the link that tapmesh ui has printed, or in the file of --token-file.',
  token: 'Token',
  open: 'Open',
  picture: 'Nodes, their tasks, and what flows between them',
  manyNodes: 'Nodes: the darker, the more they send',
  in: 'in',
  out: 'out',
  down: 'down',
  noTasks: 'no task',
  more: (count: number) => `${count} more`,
  fewer: 'fewer',
  flows: 'Largest flows',
  noFlows: 'Nothing flows between the nodes just now.',
  sent: 'Sent to other nodes',
  now: 'now',
  ago: (seconds: number) => `${seconds} s ago`,
  allNodes: 'all nodes',
  servicesTitle: 'Services',
  noServices: 'There is no service yet. To begin one:',
  running: (running: number, wanted: number) => wanted === 0 ? 'no task wanted' : `${running} of ${wanted} run`,
  completed: (count: number) => `${count} done`,
  port: ({ protocol, published, target }: { published: number; target: number; protocol: string }) =>
    `port ${published} → ${target}${protocol === 'tcp' ? '' : `/${protocol}`}`,
  oneMore: (name: string) => `One more task of ${name}`,
  oneLess: (name: string) => `One task less of ${name}`,
  on: (node: string) => `on ${node}`,
  dropsTitle: 'Dropped in the last minute',
  drop: (frames: number, reason: string) => `${many(frames, 'frame')}: ${dropText(reason, 0)}`,
  dropped: (frames: number) => `${frames} dropped`,
  commonDrop: 'common when tasks begin and end',
  packet: 'Where did my packet go?',
  pick: 'Click the task that sends, then the one that is to receive; or say it here.',
  from: 'From',
  fromAnybody: 'anybody',
  to: 'To',
  protocol: 'Protocol',
  ping: 'ping',
  destinationPort: 'Port',
  follow: 'Follow it',
  stop: 'Stop',
  waits: (what: string) => `Waits for such a packet${what === '' ? '' : `: ${what}`}.`,
  sentOne: 'One was sent from here.',
  sendOne: (node: string) => node === '' ? 'To send one:' : `To send one, on ${node}:`,
  followTo: (name: string) => `Follow a packet to ${name}`,
  noTrace: 'This daemon cannot follow packets yet: it is of an older release.',
  copy: 'Copy',
  copied: 'Copied',
  lookAt: 'Look at:',
  traced: 'Followed packets',
  verdict: ({ from, outcome, protocol, to, verdict }: TraceView, time: string) =>
    `${protocol === 'icmp' ? 'ping' : protocol} ${from} → ${to} · ${outcome}${
      verdict === 'answered' || verdict === 'refused' ? ` in ${time}` : ''}`,
  step: ({ step }: StepFacts) => step.text,
  clocks: (micros: string) => `The clocks of the nodes are aligned to ${micros}.`,
  ways: 'Three ways of a packet, with what you have here',
  way1: 'From task to task',
  way2: 'To a service',
  way3: 'To a published port',
  way1Text: (a: string, b: string, node1: string, node2: string, vni: number) => node1 === node2
    ? `${a} and ${b} are both on ${node1}: the frame goes from one to the other and never leaves the host.`
    : `${a} sends an ordinary frame. ${node1} puts it whole into a UDP datagram for ${node2}, with the number of the `
      + `network, VNI ${vni}. ${node2} takes it out again and hands it to ${b}.`,
  way2Text: (a: string, service: string, vip: string, node: string, count: number) =>
    `${vip} belongs to no task, but to the service ${service}. ${node}, where ${a} runs, chooses one of ${
      many(count, 'task')} for each new connection, and writes its address into the packets.`,
  way3Text: (service: string, port: number, node: string, isAway: boolean) =>
    `Every node answers on port ${port}. ${node}${isAway ? ', which has no task of it,' : ''} takes the connection, `
      + `passes it on to a task of ${service}, and the answer comes back the same way.`,
  outer: 'between the hosts',
  inner: 'the task’s own',
  chosen: 'chosen',
  asked: 'asked',
  client: 'client',
  way1None: 'Start two tasks to see it:',
  way2None: 'Begin a service to see it:',
  way3None: 'Publish a port of a service to see it:',
  doctor: 'Is anything wrong?',
  doctorAbout: 'All checks of tapmesh doctor, on all nodes: tunnels, firewalls, MTU, clocks, tables and more. It takes some ten seconds.',
  doctorLook: 'Look',
  doctorLooks: 'Looking…',
  doctorFine: (checks: number, nodes: number) => `✓ ${many(checks, 'check')} on ${many(nodes, 'node')} found nothing.`,
  notes: 'What is missing here',
  noTraffic: 'This daemon is of an older release, and does not count traffic between nodes: rates and drops are '
    + 'those of its own node.',
  worker: (node: string) => `${node} is a worker: it knows the traffic of its own node only. For all of it, open the page `
    + 'on a manager.',
}

const zh: Words = {
  language: '简体中文',
  asking: '正在询问守护进程…',
  nodes: count => `${count} 个节点`,
  services: count => `${count} 个服务`,
  tasks: count => `${count} 个任务`,
  agree: '所有节点一致',
  apart: names => `尚未同步：${names}`,
  alone: '不在集群中',
  cluster: name => `集群 ${name}`,
  theme: { auto: '跟随系统明暗', light: '浅色', dark: '深色' },
  lost: '页面的服务器没有应答，显示的是旧数据；正在不断重试。',
  daemonLost: why => `显示的是旧数据：${why}`,
  tokenTitle: '需要令牌',
  tokenHelp: '令牌在 tapmesh ui 打印的链接中 “#token=” 之后，或在 --token-file 的文件里。',
  token: '令牌',
  open: '打开',
  picture: '节点、任务，以及它们之间的流量',
  manyNodes: '节点：颜色越深，发送越多',
  in: '入',
  out: '出',
  down: '离线',
  noTasks: '没有任务',
  more: count => `还有 ${count} 个`,
  fewer: '收起',
  flows: '最大的流量',
  noFlows: '节点之间目前没有流量。',
  sent: '发往其他节点',
  now: '现在',
  ago: seconds => `${seconds} 秒前`,
  allNodes: '所有节点',
  servicesTitle: '服务',
  noServices: '还没有服务。创建一个：',
  running: (running, wanted) => wanted === 0 ? '不需要任务' : `${running}/${wanted} 运行中`,
  completed: count => `${count} 个已完成`,
  port: ({ protocol, published, target }) =>
    `端口 ${published} → ${target}${protocol === 'tcp' ? '' : `/${protocol}`}`,
  oneMore: name => `${name} 增加一个任务`,
  oneLess: name => `${name} 减少一个任务`,
  on: node => `在 ${node}`,
  dropsTitle: '最近一分钟丢弃的',
  drop: (frames, reason) => `${frames} 帧：${dropText(reason, 1)}`,
  dropped: frames => `丢弃 ${frames} 帧`,
  commonDrop: '任务启动或结束时常见',
  packet: '我的数据包去哪儿了？',
  pick: '先点击发送的任务，再点击接收的任务；或在这里填写。',
  from: '从',
  fromAnybody: '任何人',
  to: '到',
  protocol: '协议',
  ping: 'ping',
  destinationPort: '端口',
  follow: '跟踪',
  stop: '停止',
  waits: what => `正在等待这样的数据包${what === '' ? '' : `：${what}`}。`,
  sentOne: '已从这里发送一个。',
  sendOne: node => node === '' ? '发送一个：' : `在 ${node} 上发送一个：`,
  followTo: name => `跟踪发往 ${name} 的数据包`,
  noTrace: '此守护进程版本较旧，还不能跟踪数据包。',
  copy: '复制',
  copied: '已复制',
  lookAt: '请查看：',
  traced: '已跟踪的数据包',
  verdict: ({ from, micros, protocol, to, verdict }, time) => {
    const end = { answered: '已应答', refused: '被拒绝', delivered: '已到达', dropped: '被丢弃', lost: '丢失',
      left: '已离开' }[verdict]
    return `${protocol === 'icmp' ? 'ping' : protocol} ${from} → ${to} · ${end}${
      micros === null || verdict === 'dropped' || verdict === 'lost' || verdict === 'left' ? '' : ` ${time}`}`
  },
  step: ({ from, isTranslated, peer, step, to }) => {
    const chosen = isTranslated && !step.isAnswer ? `${step.isNewFlow ? '新连接，选中' : '已有连接，'} ${to}，` : ''
    switch (step.what) {
      case 'from-task': return step.isAnswer ? `${from} 应答` : `${from} 发往 ${to}`
      case 'from-tunnel': return `从 ${peer} 到达`
      case 'to-task': return `${chosen}进入 ${to}`
      case 'to-tunnel': return `${chosen}经隧道发往 ${peer}`
      case 'dropped': return `被丢弃：${dropText(step.reason ?? '', 1)}`
      case 'answered': return `${step.node} 代为应答`
      default: return '从未到达'
    }
  },
  clocks: micros => `各节点的时钟已对齐到 ${micros} 以内。`,
  ways: '数据包的三条路，用您这里的实例',
  way1: '任务到任务',
  way2: '到一个服务',
  way3: '到一个发布的端口',
  way1Text: (a, b, node1, node2, vni) => node1 === node2
    ? `${a} 和 ${b} 都在 ${node1} 上：帧直接从一个到另一个，不离开主机。`
    : `${a} 发出一个普通的以太网帧。${node1} 把它整个放进发往 ${node2} 的 UDP 数据报，并带上网络编号 VNI ${vni}。`
      + `${node2} 再把它取出，交给 ${b}。`,
  way2Text: (a, service, vip, node, count) =>
    `${vip} 不属于任何任务，而属于服务 ${service}。${a} 所在的 ${node} 为每个新连接从 ${count} 个任务中选出一个，`
      + '并把它的地址写进数据包。',
  way3Text: (service, port, node, isAway) =>
    `每个节点都在端口 ${port} 上应答。${node}${isAway ? '（没有该服务的任务）' : ' '}接受连接，转给 ${service} `
      + '的一个任务，应答沿原路返回。',
  outer: '主机之间',
  inner: '任务自己的',
  chosen: '选中',
  asked: '被请求',
  client: '客户端',
  way1None: '启动两个任务即可看到：',
  way2None: '创建一个服务即可看到：',
  way3None: '发布服务的一个端口即可看到：',
  doctor: '有什么问题吗？',
  doctorAbout: 'tapmesh doctor 在所有节点上的全部检查：隧道、防火墙、MTU、时钟、数据表等，大约需要十秒。',
  doctorLook: '检查',
  doctorLooks: '正在检查…',
  doctorFine: (checks, nodes) => `✓ ${nodes} 个节点上的 ${checks} 项检查没有发现问题。`,
  notes: '这里缺少什么',
  noTraffic: '此守护进程版本较旧，不统计节点之间的流量：速率和丢弃只是它自己节点的。',
  worker: node => `${node} 是工作节点，只知道自己节点的流量。要看全部，请在管理节点上打开此页面。`,
}

export const WORDS: Readonly<Record<Language, Words>> = { en, zh }

/** The first language of the reader that the page speaks. */
export function languageOf(languages: readonly string[]): Language {
  for (const language of languages) {
    if (/^zh\b/i.test(language)) return 'zh'
    if (/^en\b/i.test(language)) return 'en'
  }
  return 'en'
}
