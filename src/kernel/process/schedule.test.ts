// The prefix of a task's command, depending on the daemon's own scheduling settings.
import test from 'ava'
import { scheduleWords } from './schedule.ts'

/** /proc/PID/stat with these values, for a program whose name imitates the fields that follow it. */
function stat(nice: number, policy: number): string {
  const fields = Array.from({ length: 50 }, (_, n) => n + 3)
  fields[0] = 1
  fields[16] = nice
  fields[38] = policy
  return `4711 (a) b) ${fields.join(' ')}\n`
}

const status = (list: string) => `Name:\ta\nCpus_allowed:\tf\nCpus_allowed_list:\t${list}\nX:\t1\n`

const limits = hard => `Max nice priority  0  0\nMax realtime priority     0      ${hard}     \n`

const rows: [name: string, nice: number, policy: number, allowed: string, words: string][] = [
  ['an ordinary daemon', 0, 0, '0-3', ''],
  ['one that comes first', -10, 0, '0-3', 'nice -n 10'],
  ['one that comes last', 5, 0, '0-3', 'nice -n -5'],
  ['one in real time', 0, 2, '0-3', 'chrt --other 0'],
  ['one on a processor of its own', 0, 0, '2', 'taskset --cpu-list 0-3'],
  ['all of it', -1, 3, '2', 'chrt --other 0 nice -n 1 taskset --cpu-list 0-3'],
]
for (const [name, nice, policy, allowed, words] of rows) {
  test(`the schedule of tasks of ${name}`, t =>
    t.is(scheduleWords(stat(nice, policy), status(allowed), '0-3\n', limits(0)).join(' '), words))
}

test("tasks do not inherit the daemon's right to real-time priorities", t => {
  t.deepEqual(scheduleWords(stat(0, 0), status('0'), '0', limits(10)), ['prlimit', '--rtprio=0'])
})
