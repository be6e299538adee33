// The request layer against a kernel that responds badly.
import test from 'ava'
import netlink from 'netlink'
import { EAGAIN } from '../constants.ts'
import { DUMP_TRIES_MAX, Rtnetlink } from './rtnetlink.ts'

const { GETLINK } = netlink.rt.MessageType
const { DONE, ERROR } = netlink.MessageType
const { DUMP_INTR, MULTI } = netlink.Flags
const EMPTY = Buffer.alloc(0)

/** @param respond gives the results of the reads that follow request number `seq`, which counts from 1 */
function open(respond: (seq: number) => (Buffer | number)[]) {
  const socket = { waiting: [] as (Buffer | number)[], requests: 0, closes: 0 }
  const rt = new Rtnetlink({
    send(request) {
      socket.requests += 1
      return socket.waiting.push(...respond(netlink.parseMessages(request)[0]!.seq))
    },
    receive: () => socket.waiting.shift() ?? -EAGAIN,
    close: () => { socket.closes += 1 },
  })
  const dump = async (): Promise<string[]> => (await rt.dump(GETLINK, EMPTY)).map(String)
  return { dump, rt, socket }
}

const message = (type: number, flags: number, seq: number, data: Buffer): Buffer =>
  Buffer.concat(netlink.pad(netlink.formatMessage({ type, flags, seq, port: 4711, data })))
const part = (seq: number, text: string): Buffer => message(GETLINK, MULTI, seq, Buffer.from(text))
const done = (seq: number, result = 0, flags = MULTI): Buffer => message(DONE, flags, seq, netlink.putS32(result))

test('a dump is put together from several datagrams', async t => {
  const { dump } = open(seq => [Buffer.concat([part(seq, 'one'), part(seq, 'two!')]), part(seq, 'three'), done(seq)])
  t.deepEqual(await dump(), ['one', 'two!', 'three'])
})

test('an error that ends a dump is not lost', async t => {
  await t.throwsAsync(open(seq => [part(seq, 'one'), done(seq, -12)]).dump, { message: /RTM_GETLINK: ENOMEM/ })
})

test('a dump that a change interrupted is read again', async t => {
  const { dump } = open(seq => seq === 1 ? [part(seq, 'old'), done(seq, 0, DUMP_INTR)] : [part(seq, 'new'), done(seq)])
  t.deepEqual(await dump(), ['new'])
})

test('a table that never stands still is given up', async t => {
  const { dump, socket } = open(seq => [done(seq, 0, DUMP_INTR)])
  await t.throwsAsync(dump, { code: 'TM_KERNEL', message: /EINTR; the table changed/ })
  t.is(socket.requests, DUMP_TRIES_MAX)
})

test('a refusal names its cause and its object, and the next request succeeds', async t => {
  const { rt } = open(seq => [message(ERROR, 0, seq, netlink.putS32(seq === 1 ? -1 : 0))])
  await t.throwsAsync(rt.change(GETLINK, 0, EMPTY, { device: 'tap0' }),
    { code: 'TM_KERNEL', message: /RTM_GETLINK \(tap0\): EPERM; requires root/ })
  await t.notThrowsAsync(rt.change(GETLINK, 0, EMPTY, {}))
})

test('responses to another request are ignored', async t => {
  const { dump } = open(seq => [part(seq + 7, 'other'), done(seq + 7), part(seq, 'ours'), done(seq)])
  t.deepEqual(await dump(), ['ours'])
})

test('a malformed response fails the request, and the rest of its dump is read', async t => {
  const { dump, socket } = open(seq => [Buffer.from('ffffffffffff', 'hex'), part(seq, 'rest'), done(seq)])
  await t.throwsAsync(dump, { code: 'TM_NETLINK', message: /malformed response/ })
  t.deepEqual(socket.waiting, [])
})

test('a missing response or an error on the socket fails the request', async t => {
  await t.throwsAsync(open(() => []).dump, { code: 'TM_KERNEL', message: /EAGAIN/ })
  await t.throwsAsync(open(() => [-105]).dump, { code: 'TM_KERNEL', message: /ENOBUFS/ })
})

test('a socket is closed once, and takes no more requests', async t => {
  const { dump, rt, socket } = open(() => [])
  rt.close()
  rt.close()
  await t.throwsAsync(dump, { code: 'TM_CLOSED' })
  t.like(socket, { closes: 1, requests: 0 })
})
