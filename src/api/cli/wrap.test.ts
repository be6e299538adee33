// Terminal output wraps between words and keeps commands whole.
import test from 'ava'
import { stripVTControlCharacters } from 'node:util'
import { TRACED } from '../ui/cluster.test-kit.ts'
import { tableText } from './table.ts'
import { traceText } from './trace/text.ts'
import { columnsOf, wrapAdvice, wrapLine } from './wrap.ts'
import { wrappedTableText } from './wrapped-table.ts'

test('only a terminal of known width limits lines', t => {
  const streams = [{}, { isTTY: true, columns: 0 }, { isTTY: true, columns: 80 }] as NodeJS.WriteStream[]
  t.deepEqual(streams.map(columnsOf), [Infinity, Infinity, 80])
})

test('lines break between words, but not within a command', t => {
  t.is(wrapLine('one two three four', 9, '  '), 'one two\n  three\n  four')
  t.is(wrapLine('服务 服务', 8), '服务\n服务')
  t.is(wrapLine('then run `tapmesh node ls`, or wait', 16), 'then run\n`tapmesh node ls`,\nor wait')
  t.is(wrapLine('if it is gone, run: tapmesh node rm node3', 14), 'if it is gone,\nrun:\ntapmesh node rm node3')
})

test('a fix that is a command stays on one line', t => {
  for (const command of ['  tapmesh exec a -- ping -c 1 b', '  unknown-tool --with many arguments']) {
    t.is(wrapAdvice(command, 20), command)
    t.is(wrapAdvice(`${command}   # shows why the task failed`, 20), `${command}\n  # shows why the\n  # task failed`)
  }
  t.is(wrapAdvice('  restore the address of the node', 22), '  restore the address\n  of the node')
})

test('a table wraps its widest column, and becomes blocks if words do not fit', t => {
  const [heading, rows] = [['NAME', 'ERROR', 'NODE'], [[' \\_ web.1', 'no such program: whoam', 'node1']]]
  t.is(wrappedTableText(heading, rows, 42), tableText(heading, rows))
  t.deepEqual(wrappedTableText(heading, rows, 36).split('\n'), [
    'NAME        ERROR              NODE',
    ' \\_ web.1   no such program:   node1',
    '            whoam',
  ])
  t.is(wrappedTableText(heading, rows, 24), 'NAME    \\_ web.1\nERROR   no such program:\n        whoam\nNODE    node1')
})

test('a trace keeps its words and columns, with or without color', t => {
  const view = { ...TRACED, about: 'tcp a → b' }
  const text = (columns: number, hasColour = false) => traceText(view, { isVerbose: true, hasColour, columns })
  t.deepEqual(text(60).split('\n').filter(line => line.length > 60), [])
  t.deepEqual(text(60).split(/\s+/), text(Infinity).split(/\s+/))
  t.regex(text(60), /^ {19}\(10\.10\.0\.1:80\)/m)
  t.is(stripVTControlCharacters(text(60, true)), text(60))
})
