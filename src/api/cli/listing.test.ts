// Lists: tables, JSON, templates and filters, for a listing with all that a listing can have.
import test from 'ava'
import { UsageError } from '../../base/errors.ts'
import {
  beginning, exactly, filtered, labelled, type Listing, type ListOptions, listText, part,
} from './listing.ts'

type Thing = { id: string; name: string; kind: string; labels: Record<string, string> }

const THINGS: Thing[] = [
  { id: 'abcdef', name: 'one', kind: 'good', labels: { team: 'blue', zone: '1' } },
  { id: 'abzzzz', name: 'other', kind: 'bad', labels: { team: 'red' } },
]
const LISTING: Listing<Thing> = {
  columns: {
    ID: { heading: 'THING ID', of: ({ id }, { isWhole }) => isWhole ? id : id.slice(0, 3) },
    Name: { heading: 'NAME', of: ({ name }, { isCell }) => isCell ? `${name} *` : name },
    Good: { heading: 'GOOD', of: ({ kind }) => kind === 'good' },
  },
  table: ['ID', 'Name'],
  quiet: 'ID',
  filters: {
    id: beginning(({ id }) => id), name: part(({ name }) => name),
    kind: exactly(({ kind }) => kind, ['good', 'bad']), label: labelled(({ labels }) => labels),
  },
  labels: ({ labels }) => labels,
}
const text = (options: ListOptions, things = THINGS, isWhole = false): string =>
  listText(LISTING, things, options, { isWhole, isCell: false, nowMs: 0 })

const WIDE: Listing<Thing> = { ...LISTING,
  columns: { ...LISTING.columns, Note: { heading: 'NOTE', of: () => '' },
    Kind: { heading: 'KIND', of: ({ kind }) => kind } },
  table: ['ID', 'Note'],
  terminal: { columns: ['ID', 'Note', 'Name', 'Kind'], spare: ['Kind', 'ID'] },
}
const terminals: [what: string, room: number | undefined, heading: string][] = [
  ['no terminal', undefined, 'THING ID   NOTE'],
  ['one with room for all', 32, 'THING ID   NOTE   NAME      KIND'],
  ['what says nothing goes first', 31, 'THING ID   NAME      KIND'],
  ['then what is spare', 24, 'THING ID   NAME'],
  ['the first of it first', 17, 'NAME'],
  ['the rest stays, however narrow it is', 3, 'NAME'],
  ['one that does not say how wide it is', Infinity, 'THING ID   NOTE   NAME      KIND'],
]
for (const [what, room, heading] of terminals) {
  test(`columns: ${what}`, t => {
    const shown = { isWhole: false, isCell: false, nowMs: 0, room }
    t.is(listText(WIDE, THINGS, {}, shown).split('\n')[0], heading)
  })
}

test('columns: an elastic one is cut before others go', t => {
  const long = [{ ...THINGS[0]!, name: 'a-name-that-is-very-long' }]
  const heading = (room: number, isWhole = false): string[] => listText({ ...WIDE,
    terminal: { ...WIDE.terminal!, elastic: 'Name' } }, long, {},
    { isWhole, isCell: false, nowMs: 0, room }).split('\n')
  t.deepEqual(heading(30), ['THING ID   NAME           KIND', 'abc        a-name-that…   good'])
  t.deepEqual(heading(29), ['THING ID   NAME', 'abc        a-name-that-is-ve…'])
  t.deepEqual(heading(Infinity), ['THING ID   NOTE   NAME                         KIND',
    'abc               a-name-that-is-very-long *   good'])
})

const formats: [name: string, options: ListOptions, lines: string[]][] = [
  ['a table', {}, ['THING ID   NAME', 'abc        one *', 'abz        other *']],
  ['the table by its name', { format: 'table' },
    ['THING ID   NAME', 'abc        one *', 'abz        other *']],
  ['ids', { quiet: true }, ['abc', 'abz']],
  ['JSON, one object a line', { format: 'json' },
    ['{"ID":"abc","Name":"one","Good":true}', '{"ID":"abz","Name":"other","Good":false}']],
  ['a template', { format: '{{.Name}}:{{if .Good}}+{{end}}' }, ['one:+', 'other:']],
  ['a template goes before ids', { format: '{{.Name}}', quiet: true }, ['one', 'other']],
  ['a table of one\'s own', { format: 'table {{.Name}}\\t{{upper .ID}}\\t{{.Label "a.team"}}' },
    ['NAME    THING ID   TEAM', 'one     ABC', 'other   ABZ']],
  ['labels', { format: '{{.Label "team"}}{{.Label "zone"}}' }, ['blue1', 'red']],
]
for (const [name, options, lines] of formats) {
  test(`list: ${name}`, t => t.deepEqual(text(options).split('\n'), lines))
}

test('list: nothing is cut when that is asked for', t => {
  t.is(text({ quiet: true }, THINGS, true), 'abcdef\nabzzzz')
})

test('list: without things there is the heading, or nothing', t => {
  t.is(text({}, []), 'THING ID   NAME')
  t.is(text({ format: 'json' }, []), '')
  t.is(text({ format: 'table {{.Good}}' }, []), 'GOOD')
  t.is(text({ format: '{{.Name}}' }, []), '')
})

for (const format of ['{{.Nam}}', 'table {{.Nam}}']) {
  test(`list: an unknown field is refused, without things, too: ${format}`, t => {
    for (const things of [THINGS, []]) {
      const expected = { instanceOf: UsageError, message: /can't evaluate field \.Nam/ }
      t.throws(() => text({ format }, things), expected)
    }
  })
}

const filters: [words: string[], names: string[]][] = [
  [[], ['one', 'other']],
  [['id=ab'], ['one', 'other']],
  [['id=abc'], ['one']],
  [['name=the'], ['other']],
  [['kind=good', 'kind=bad'], ['one', 'other']],
  [['kind=good', 'name=other'], []],
  [['label=team'], ['one', 'other']],
  [['label=team=blue'], ['one']],
  [['label=team', 'label=zone'], ['one']],
  [['label=constructor'], []],
]
for (const [words, names] of filters) {
  test(`filters: ${words.join(' ')}`, t =>
    t.deepEqual(filtered(LISTING, THINGS, words).map(({ name }) => name), names))
}

const refused: [word: string, line: RegExp][] = [
  ['nme=x', /unknown filter "nme"; valid filters: id, name, kind, label$/],
  ['constructor=x', /unknown filter "constructor"/],
  ['name', /--filter "name": expected KEY=VALUE/],
  ['kind=ugly', /kind must be one of: good, bad/],
]
for (const [word, line] of refused) {
  test(`a wrong filter: ${word}`, t => {
    t.throws(() => filtered(LISTING, [], [word]), { instanceOf: UsageError, message: line })
  })
}
