import { spawn } from 'node:child_process'
import { once } from 'node:events'
import test from 'ava'
import { readProcess } from '../../kernel/process/process-table.ts'
import { parsePsArgs, processTable } from './ps.ts'

test('the usual arguments select the columns that ps prints', t => {
  for (const [texts, titles] of [
    [['', '-ef', '-e -f -ww'], 'UID PID PPID C STIME TTY TIME CMD'], [['-A'], 'PID TTY TIME CMD'],
    [['aux', 'waux', '-aux'], 'USER PID %CPU %MEM VSZ RSS TTY STAT START TIME COMMAND'],
    [['ax'], 'PID TTY STAT TIME COMMAND'], [['-eopid,user', 'axo pid -o user:20', '-o pid,uid=USER'], 'PID USER'],
  ] as const) {
    for (const text of texts) t.is(parsePsArgs(text).map(({ title }) => title).join(' '), titles, text)
  }
})

test('arguments for environments, other processes or repeated columns are refused', t => {
  for (const text of ['e', 'auxe', '-ef e', '-o environ', '-p 1', '1', '--ppid=1', '-u root', '-o', '-o constructor',
    '-o args,cmd']) {
    t.throws(() => parsePsArgs(text), { message: /^invalid ps arguments/ }, text)
  }
})

test('a process is shown without control characters', async t => {
  const child = spawn('sh', ['-c', 'echo; read a', 'two\nlines'])
  await once(child.stdout, 'data')
  const row = (await readProcess(child.pid!))!
  child.kill()
  t.deepEqual(processTable(parsePsArgs('-o pid,ppid,uid,nlwp,comm,args'), [row]).Processes,
    [[child.pid, process.pid, process.geteuid!(), 1, 'sh', 'sh -c echo; read a two lines'].map(String)])
  t.deepEqual(processTable(parsePsArgs('-o time,bsdtime,etime,pcpu,tty'),
    [{ ...row, cpuSeconds: 45_001, ageSeconds: 90_002, terminal: 0x10_8803 }]).Processes,
    [['12:30:01', '750:01', '1-01:00:02', '50.0', 'pts/259']])
  await once(child, 'exit')
  t.is(await readProcess(child.pid!), null)
})
