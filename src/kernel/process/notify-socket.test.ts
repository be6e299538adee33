// What reaches a service manager: here, a socket of the kind that it has, bound by the test.
import { join } from 'node:path'
import test from 'ava'
import { NotifySocket } from './notify-socket.ts'
import { folderOf, listen } from './notify-socket.test-kit.ts'

test('lines in one datagram, to a path', t => {
  const path = join(folderOf(t), 'notify')
  const heard = listen(t, path)
  const notify = NotifySocket.find({ NOTIFY_SOCKET: path })!
  t.teardown(() => notify.close())
  t.is(heard(), '')
  notify.tell('READY=1', 'STATUS=well')
  notify.tell('WATCHDOG=1')
  t.is(heard(), 'READY=1\nSTATUS=well')
  t.is(heard(), 'WATCHDOG=1')
})

test('an abstract name', t => {
  const name = `@tapmesh-notify-${process.pid}`
  const heard = listen(t, name)
  const notify = NotifySocket.find({ NOTIFY_SOCKET: name })!
  t.teardown(() => notify.close())
  notify.tell('STOPPING=1')
  t.is(heard(), 'STOPPING=1')
})

test('what is meant for us does not go on to what we start', t => {
  const path = join(folderOf(t), 'notify')
  listen(t, path)
  const env: Record<string, string> = {
    NOTIFY_SOCKET: path, WATCHDOG_USEC: '30000000', WATCHDOG_PID: String(process.pid), HOME: '/',
  }
  const notify = NotifySocket.find(env)!
  t.teardown(() => notify.close())
  t.is(notify.watchdogMs, 30_000)
  t.deepEqual(env, { HOME: '/' })
})

test('the watchdog of another process is not ours', t => {
  const path = join(folderOf(t), 'notify')
  listen(t, path)
  const env = { NOTIFY_SOCKET: path, WATCHDOG_USEC: '1000', WATCHDOG_PID: '1' }
  const notify = NotifySocket.find(env)!
  t.teardown(() => notify.close())
  t.is(notify.watchdogMs, 0)
})

test('nobody asks, nobody listens, a name that is too long', t => {
  t.is(NotifySocket.find({}), null)
  t.throws(() => NotifySocket.find({ NOTIFY_SOCKET: '/nowhere/notify' }),
    { message: /^connect \(\/nowhere\/notify\): ENOENT; no service manager is listening on NOTIFY_SOCKET$/ })
  t.throws(() => NotifySocket.find({ NOTIFY_SOCKET: `/${'n'.repeat(108)}` }),
    { message: /ENAMETOOLONG/ })
})
