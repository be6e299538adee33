import test from 'ava'
import { UsageError } from '../../src/base/errors.ts'
import { helpOf, integerOf, parseCommand, select } from './runner.ts'

const command = { name: 'bench/x', summary: 'measure x.',
  options: { rounds: { short: 'n', value: 'N', help: 'number of rounds' }, json: { help: 'print JSON' } } }
const usage = message => ({ instanceOf: UsageError, message })

test('one declaration gives the parser and the help', t => {
  t.like(parseCommand(command, ['-n', '3']).values, { rounds: '3', json: false })
  t.is(parseCommand(command, ['-h']), null)
  t.regex(helpOf(command), /^ {2}-n, --rounds N +number of rounds\n {6}--json +print JSON$/m)
})

test('unknown options, operands, names and numbers are usage errors', t => {
  t.throws(() => parseCommand(command, ['--x']), usage(/'--x'.*see bench\/x --help/))
  t.throws(() => parseCommand(command, ['word']), usage(/'word'/))
  t.deepEqual(parseCommand({ ...command, operands: '[NAME]' }, ['word']).operands, ['word'])
  t.throws(() => select('row', 'a,c', ['a', 'b'], String), usage('unknown row "c": use a, b'))
  t.throws(() => integerOf('--turns', '1.5', 1, 9), usage('--turns 1.5: must be an integer from 1 to 9'))
})
