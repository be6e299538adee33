// The text of the picture of a hop, in both languages.
import { type FdbOrigin, FIELD_NAMES, headerName, SCHEDULER_NAMES } from '../../../daemon/diagnostics/trace/labels.ts'

export const HOP_EN = {
  title: (hop: number, node: string) => `The packet at hop ${hop}, on ${node}`,
  hint: 'Select a hop to see its headers.',
  previous: 'Previous hop',
  next: 'Next hop',
  header: headerName,
  fields: FIELD_NAMES,
  ports: { source: 'source port', destination: 'destination port' },
  changes: { added: 'added', removed: 'removed' },
  was: 'was',
  encrypted: 'payload encrypted',
  noHeaders: 'No headers were recorded at this hop.',
  noOuterHeaders: 'The outer IP and UDP headers were not recorded.',
  frame: (bytes: number, vni: number, generation: number, copies: number) =>
    `Frame of ${bytes} bytes in VNI ${vni}${copies > 1 ? `, ${copies} copies` : ''}; table generation ${generation}`,
  balancer: (mark: string, service: string) => `Load balancer: mark ${mark} (${service})`,
  schedulers: SCHEDULER_NAMES,
  choice: (scheduler: string, position: number, positions: number) =>
    `New connection: ${scheduler} chose #${position} of ${positions}`,
  chosen: 'chosen',
  existing: 'Existing connection: the connection table has its addresses',
  fdb: (origin: FdbOrigin) => `FDB: ${origin} entry`,
  localPort: 'local port',
}

export const HOP_ZH: typeof HOP_EN = {
  title: (hop, node) => `第 ${hop} 跳的数据包（${node}）`,
  hint: '选择一跳即可查看其报头。',
  previous: '上一跳',
  next: '下一跳',
  header: header => headerName(header).replace('outer', '外层').replace('Ethernet', '以太网'),
  fields: { ...FIELD_NAMES, source: '源地址', destination: '目的地址', hopLimit: '跳数限制', protocol: '协议',
    flags: '标志', sequence: '序号', length: '长度', type: '类型', code: '代码', id: '标识符', operation: '操作码',
    sender: '发送方', target: '目标' },
  ports: { source: '源端口', destination: '目的端口' },
  changes: { added: '已添加', removed: '已剥离' },
  was: '原为',
  encrypted: '载荷已加密',
  noHeaders: '这一跳没有记录报头。',
  noOuterHeaders: '未记录外层 IP 和 UDP 报头。',
  frame: (bytes, vni, generation, copies) =>
    `帧长 ${bytes} 字节，VNI ${vni}${copies > 1 ? `，共 ${copies} 份` : ''}；转发表版本 ${generation}`,
  balancer: (mark, service) => `负载均衡器：标记 ${mark}（${service}）`,
  schedulers: { rr: '轮询', wrr: '加权轮询', lc: '最少连接', sh: '源地址哈希', maglev: 'Maglev 哈希' },
  choice: (scheduler, position, positions) => `新连接：${scheduler}选中 ${positions} 项中的第 ${position} 项`,
  chosen: '选中',
  existing: '已有连接：地址取自连接表',
  fdb: origin => `FDB：${{ learned: '学习到的', local: '本地', replicated: '复制来的' }[origin]}表项`,
  localPort: '本地端口',
}
