// The Chinese translation of daemon/diagnostics/counters/drops.ts. The type requires an entry for each drop reason.
import type { DropReason } from '../../../daemon/diagnostics/counters/drops.ts'
import type { DropName } from '../../../path/counters.ts'

export type DropTexts = Readonly<Record<DropName, Pick<DropReason, 'description' | 'remedy'>>>

const CHECK_SENDER = '用 `tapmesh capture` 查找发送方。'
const TASK_MOVED = '任务启动或迁移时短暂出现属正常现象。如持续出现，请排查发送节点。'
const WORKER_BEHIND = '转发线程处理不及。请调大 `plane.workers` 或降低负载。'
const REMOVE_FAULT = '用 `tapmesh fault ls` 查看已注入的故障。'

const drop = (description: string, remedy: string): DropTexts[DropName] => ({ description, remedy })

export const DROPS_ZH: DropTexts = {
  malformed: drop('报头格式错误', CHECK_SENDER),
  bad_flags: drop('VXLAN 报头标志位无效', '检查是否有其他程序向 VXLAN 端口（默认 UDP 4789）发包。'),
  bad_vni: drop('本节点上没有使用该 VNI 的活动网络',
    '网络在本节点的最后一个任务停止后短暂出现属正常现象，否则请检查发送方的 VNI。'),
  unknown_vtep: drop('外层源地址不是该网络的 VTEP', '节点刚加入时短暂出现属正常现象，否则请只对集群节点开放 VXLAN 端口。'),
  spoofed_mac: drop('源 MAC 地址未分配给发送任务',
    '`tapmesh doctor` 会指出该任务。在覆盖网络中，使用其他 MAC 地址需要 `tapmesh run --promiscuous`。'),
  spoofed_address: drop('源 IP 地址未分配给发送任务',
    '`tapmesh doctor` 会指出该任务和地址。如果任务需要该地址，请指定 `--permit-address`；容器或 stack 文件请使用标签 `tapmesh.permitted-addresses`。'),
  source_is_local: drop('其他节点使用了本地任务的源地址', TASK_MOVED),
  source_is_group: drop('源 MAC 地址是组播或广播地址', CHECK_SENDER),
  too_large: drop('数据包超过网络的 MTU', '将任务网卡的 MTU 设为与网络一致。'),
  unknown_mac: drop('本节点上没有任务使用该目的 MAC 地址', '任务停止或迁移后短暂出现属正常现象。'),
  no_vtep: drop('没有可转发到的任务或 VTEP',
    '少量出现属正常现象，多为 IPv6 邻居发现。如通信失败，请检查目的地址并运行 `tapmesh node ls`。'),
  to_itself: drop('目的 MAC 地址是发送方自身', '用 `ip neigh` 检查任务的邻居表。'),
  ecn_congestion: drop('外层报头带有拥塞标记（CE），但内层数据包不支持 ECN', 'RFC 6040 要求丢弃此类数据包。请检查底层网络是否拥塞。'),
  congestion: drop('大流量连接的发送速率超过了链路或转发线程的能力',
    '这在传输中是正常的：发送方会减速，其他连接保持低延迟。使用 ECN 的连接只会被标记。对于数据报，`tapmesh doctor` 会指出发送方。`plane.queueing: false` 可关闭此功能。'),
  tap_full: drop('任务的接收队列已满', '任务读取过慢，请检查其负载。'),
  tap_down: drop('任务的 TAP 设备已关闭或被删除', '任务停止时短暂出现属正常现象，否则请在任务中用 `ip link` 检查网卡。'),
  underlay_full: drop('底层网络的发送缓冲区或设备队列已满', '节点的发送速率超过了设备或流量整形的上限。请运行 `tc -s qdisc show`。'),
  underlay_unreachable: drop('没有到对端节点的路由', '用 `ip route get ADDRESS` 检查路由。'),
  underlay_too_large: drop('数据报超过到对端节点的路径 MTU', '下次探测路径 MTU 后会自行恢复。可用 `tapmesh ping NODE` 检查。'),
  underlay_refused: drop('内核拒绝发送该数据报', '用 `nft list ruleset` 检查出站防火墙规则。'),
  truncated: drop('数据报过长，接收时被截断', '检查发送方 VTEP 的 MTU。'),
  underlay_receive_full: drop('底层网络套接字的接收缓冲区已满', `${WORKER_BEHIND}另请检查 \`sysctl net.core.rmem_max\`。`),
  tap_queue_full: drop('任务 TAP 设备的发送队列已满', `${WORKER_BEHIND}这些丢包即任务中 \`ip -s link\` 显示的 TX 丢包。`),
  wrong_vtep: drop('源地址所属的任务不在发送节点上', TASK_MOVED),
  unknown_source: drop('网络中没有任务使用该源地址', TASK_MOVED),
  unknown_address: drop('网络中没有任务使用所请求的地址', '检查目的地址，并运行 `tapmesh node ls` 查看是否有节点离线。'),
  vip_no_backend: drop('服务没有可用的后端', '用 `tapmesh service ps SERVICE` 检查其任务。'),
  vip_protocol: drop('VIP 只接受 TCP、UDP 和 ICMP 回显请求', '其他协议请直接发往任务的地址。'),
  vip_fragment: drop('未收到该数据报的第一个分片', '检查是否存在丢包或乱序，或改发较小的数据报。'),
  vip_no_flow: drop('本节点的流表中没有该连接', '客户端需要重新连接。如果 `flows.evicted` 增长，请调大 `plane.flows`。'),
  vip_ports: drop('连接后端时没有可用的源端口', '请复用连接或增加副本。'),
  ingress_apart: drop('ingress 网络中的任务相互隔离', '少量出现属正常现象。需要互通的任务请接入同一个 overlay 网络。'),
  ingress_no_flow: drop('数据包不匹配任何发布端口或已知连接',
    '守护进程重启后出现属正常现象，否则可能是端口扫描；`tapmesh lb rules` 可列出端口。'),
  too_many_tags: drop('VLAN 标签超过两层', CHECK_SENDER),
  fault_lost: drop('tapmesh fault 注入的丢包', REMOVE_FAULT),
  fault_queue_full: drop('tapmesh fault 的延迟队列已满', REMOVE_FAULT),
  not_sealed: drop('加密网络收到了未加密的帧', '用 `tapmesh capture` 查找发送方。如果是节点，请确认其版本支持加密。'),
  sealed_no_key: drop('与对端节点没有共同的加密密钥', '确认两个节点都能连接到管理节点，并运行 `tapmesh doctor`。'),
  sealed_unknown_key: drop('本节点没有加密所用的密钥', '守护进程重启后短暂出现属正常现象。如持续出现，请运行 `tapmesh doctor`。'),
  sealed_bad_tag: drop('认证失败：数据包已损坏或系伪造', '检查底层网络是否存在数据损坏或伪造流量。'),
  sealed_replayed: drop('加密数据包重复，或已超出防重放窗口', '检查底层网络是否存在重复、严重乱序或重放流量。'),
  sealed_incomplete: drop('加密的 GSO 数据包缺少分片', '用 `tapmesh ping NODE` 检查底层网络是否丢包。'),
  rogue_router: drop('发送方无权发送 IPv6 路由器通告或重定向', '如果该任务是路由器，请用 `--promiscuous` 运行。'),
  ipv6_mtu: drop('网络的 MTU 低于 IPv6 要求的 1,280 字节', '用 `tapmesh doctor` 找出最窄的路径并提高其 MTU，或改用 IPv4。'),
  client_not_allowed: drop('客户端不在发布端口的允许列表中', '如果该客户端需要访问，请在发布端口时把它的地址加入 `allow=`。'),
  policy_ingress: drop('没有网络策略允许目标任务接受此连接', '用 `tapmesh policy connections` 查看这类连接，用 `tapmesh policy create` 允许所需的连接。'),
  policy_egress: drop('没有网络策略允许源任务发起此连接', '用 `tapmesh policy connections` 查看这类连接，用 `tapmesh policy create --egress` 允许所需的连接。'),
  policy_fragment: drop('IP 分片先于首个分片到达，而网络策略需要首个分片中的端口', '发送不超过 MTU 的数据报。'),
  policy_table_full: drop('网络策略的连接表已满', '调大 `plane.policyConnections`，或用 `tapmesh doctor` 找出占满该表的任务。'),
  broadcast_storm: drop('发送方的广播或组播帧超出了节点的复制能力', '用 `tapmesh doctor` 找出发送方，并降低其速率。'),
}
