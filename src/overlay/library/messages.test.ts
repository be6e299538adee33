import test from 'ava'
import { ConflictError, TapmeshError } from '../../base/errors.ts'
import { copyArgument, decodeError, encodeError } from './messages.ts'
import { ATTACH_OPTIONS, DRAIN_OPTIONS, ENDPOINT_FILTER, OPEN_OPTIONS, VIP_OPTIONS, WAIT_OPTIONS } from './options.ts'

const send = (error: unknown) => decodeError(structuredClone(encodeError(error, 'TM_KERNEL')))

test('an error arrives with its class, code and facts', t => {
  const error = send(new ConflictError('in use', { address: '10.9.0.2' }))
  t.true(error instanceof TapmeshError)
  t.like(error, { name: 'ConflictError', code: 'TM_CONFLICT', message: 'in use', facts: { address: '10.9.0.2' } })
})

test('any other error gets a documented code', t => {
  t.like(send(Object.assign(new Error('read-only'), { code: 'EROFS' })), { code: 'TM_KERNEL', message: 'read-only' })
  t.like(send('text'), { code: 'TM_KERNEL', message: 'text' })
})

test('arguments that a message cannot carry are copied', t => {
  const options = Object.assign(Object.create({ inherited: 1 }), { list: new Proxy(['a'], {}), run: () => {} })
  t.deepEqual(structuredClone(copyArgument(options)), { inherited: 1, list: ['a'], run: null })
  t.is((copyArgument(Buffer.from('key')) as Uint8Array).buffer.byteLength, 3)
  options.self = options
  t.notThrows(() => structuredClone(copyArgument(options)))
})

test('each option can be a getter of a class, whose other getters are not options', t => {
  const schemas = [ATTACH_OPTIONS, DRAIN_OPTIONS, ENDPOINT_FILTER, OPEN_OPTIONS, VIP_OPTIONS, WAIT_OPTIONS]
  for (const name of schemas.flatMap(({ shape }) => Object.keys(shape))) {
    const prototype = Object.create(null, { [name]: { get: () => 1 }, other: { get: () => 2 } })
    t.deepEqual(copyArgument(Object.create(prototype)), { [name]: 1 })
  }
})
