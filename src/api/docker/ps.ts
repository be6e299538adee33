// The table of `docker top`. Docker passes the client's arguments to ps(1) on the host. Here they only select columns,
// so no argument can reveal an environment or a process outside the task.
import { totalmem } from 'node:os'
import { UsageError } from '../../base/errors.ts'
import { readOrEmpty } from '../../base/read-file.ts'
import { printableLine } from '../../base/text.ts'
import type { ProcessRow } from '../../kernel/process/process-table.ts'

const DAY_SECONDS = 86_400
/** Documentation/admin-guide/devices.txt */
const PTS_MAJOR = 136

type Host = Readonly<{ users: ReadonlyMap<number, string>; groups: ReadonlyMap<number, string>; memoryBytes: number }>
type Cell = (row: ProcessRow, host: Host) => string | number
export type PsColumn = Readonly<{ title: string; cell: Cell }>

/** The keywords of each column, with their titles. */
const COLUMNS: readonly [Record<string, string>, Cell][] = [
  [{ pid: 'PID' }, row => row.pid],
  [{ ppid: 'PPID' }, row => row.parent],
  [{ pgid: 'PGID', pgrp: 'PGRP' }, row => row.group],
  [{ sid: 'SID', sess: 'SESS' }, row => row.session],
  [{ uid: 'UID', euid: 'EUID' }, row => row.uid],
  [{ gid: 'GID', egid: 'EGID' }, row => row.gid],
  [{ user: 'USER', euser: 'EUSER' }, ({ uid }, { users }) => users.get(uid) ?? uid],
  [{ group: 'GROUP', egroup: 'EGROUP' }, ({ gid }, { groups }) => groups.get(gid) ?? gid],
  [{ c: 'C' }, row => Math.min(99, Math.floor(cpuPercent(row)))],
  [{ 'pcpu': '%CPU', '%cpu': '%CPU' }, row => cpuPercent(row).toFixed(1)],
  [{ 'pmem': '%MEM', '%mem': '%MEM' }, (row, host) => (100 * row.residentBytes / host.memoryBytes).toFixed(1)],
  [{ vsz: 'VSZ', vsize: 'VSZ' }, row => row.virtualBytes / 1024],
  [{ rss: 'RSS' }, row => row.residentBytes / 1024],
  [{ tty: 'TT', tt: 'TT', tname: 'TTY' },
    ({ terminal }) => (terminal >> 8 & 0xfff) === PTS_MAJOR ? `pts/${terminal & 0xff | terminal >>> 20 << 8}` : '?'],
  [{ s: 'S', state: 'S' }, row => row.state],
  [{ stat: 'STAT' }, row =>
    [row.state, row.nice < 0 && '<', row.nice > 0 && 'N', row.session === row.pid && 's',
      row.threads > 1 && 'l', row.isForeground && '+'].filter(Boolean).join('')],
  [{ ni: 'NI', nice: 'NI' }, row => row.nice],
  [{ nlwp: 'NLWP', thcount: 'THCNT' }, row => row.threads],
  [{ stime: 'STIME', start_time: 'START', start: 'STARTED' }, startText],
  [{ time: 'TIME', cputime: 'TIME' }, row => timeText(row.cpuSeconds)],
  [{ bsdtime: 'TIME' }, ({ cpuSeconds }) => Math.floor(cpuSeconds / 60) + timeText(cpuSeconds).slice(-3)],
  [{ etime: 'ELAPSED' }, row => timeText(row.ageSeconds).replace(/^00:/, '')],
  [{ etimes: 'ELAPSED' }, row => Math.floor(row.ageSeconds)],
  [{ comm: 'COMMAND', ucmd: 'CMD' }, row => row.name],
  [{ args: 'COMMAND', command: 'COMMAND', cmd: 'CMD' }, row => row.commandLine || `[${row.name}]`],
]

const FORMATS = {
  short: 'pid,tname,time,ucmd',
  full: 'user=UID,pid,ppid,c,stime,tname,time,cmd',
  bsd: 'pid,tname,stat,bsdtime,args',
  user: 'user,pid,pcpu,pmem,vsz,rss,tname,stat,start_time,bsdtime,args',
}

/** Options that select all processes or widen the output are accepted, because that is always done. */
export function parsePsArgs(text: string): PsColumn[] {
  const refusal = (reason: string): UsageError => new UsageError(`invalid ps arguments "${text}": ${reason}`)
  const words = (text.trim() || '-ef').split(/\s+/)
  const lists: string[] = []
  let format = FORMATS.short
  for (let word; (word = words.shift()) !== undefined;) {
    const [, flags, list] = /^(-[Aaefuwx]*|[auwx]*)(?:o(.*))?$/.exec(word) ?? []
    if (flags === undefined) throw refusal(`"${word}" is not supported; use -ef, aux or -o COLUMN,…`)
    if (list !== undefined) lists.push(list || (words.shift() ?? ''))
    if (flags.includes('u')) format = FORMATS.user
    else if (flags.includes('f')) format = FORMATS.full
    else if (format === FORMATS.short && /^\w|x/.test(flags)) format = FORMATS.bsd
  }
  const columns = (lists.length > 0 ? lists : [format]).flatMap(list => list.split(',')).map(entry => {
    const [, keyword = '', title] = /^([^:=]*)(?::\d+)?(?:=(.*))?$/.exec(entry) ?? []
    const found = COLUMNS.find(([titles]) => Object.hasOwn(titles, keyword))
    if (found !== undefined) return { title: title ?? found[0][keyword]!, cell: found[1] }
    throw refusal(`unknown column "${entry}"; use ${COLUMNS.map(([titles]) => Object.keys(titles)[0]).join(', ')}`)
  })
  // This bounds the size of the response.
  if (new Set(columns.map(({ cell }) => cell)).size < columns.length) throw refusal('specify each column only once')
  return columns
}

/** As in Docker, the PIDs and user names are those of the host. */
export function processTable(columns: readonly PsColumn[],
  rows: readonly ProcessRow[]): { Titles: string[]; Processes: string[][] } {
  const host = { users: namesIn('/etc/passwd'), groups: namesIn('/etc/group'), memoryBytes: totalmem() }
  return {
    Titles: columns.map(({ title }) => title),
    Processes: rows.map(row => columns.map(({ cell }) => printableLine(String(cell(row, host))))),
  }
}

function namesIn(path: string): Map<number, string> {
  return new Map(readOrEmpty(path).split('\n').reverse().map(line => line.split(':'))
    .map(([name = '', , id]) => [Number(id), name]))
}

/** The average since the process started. */
function cpuPercent({ ageSeconds, cpuSeconds }: ProcessRow): number {
  return ageSeconds === 0 ? 0 : 100 * cpuSeconds / ageSeconds
}

/** [DAYS-]hh:mm:ss */
function timeText(seconds: number): string {
  const days = Math.floor(seconds / DAY_SECONDS)
  return (days > 0 ? `${days}-` : '') + new Date(seconds * 1000).toISOString().slice(11, 19)
}

/** "14:05" for a day, then "Dec30". */
function startText({ ageSeconds }: ProcessRow): string {
  const start = new Date(Date.now() - ageSeconds * 1000)
  return ageSeconds < DAY_SECONDS ? start.toTimeString().slice(0, 5)
    : start.toDateString().slice(4, 10).replace(' ', '')
}
