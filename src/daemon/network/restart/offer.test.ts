import { fstatSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test, { type ExecutionContext } from 'ava'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { tryLock } from '../../../kernel/file-lock.ts'
import { processStart } from '../../../kernel/process/processes.ts'
import { copyOffered, readOffer, withdrawOffer, writeOffer } from './offer.ts'

const OFFER = { pid: process.pid, start: processStart(process.pid), untilMs: 1, descriptors: {
  sockets: { receivers: [1], senders: [2], gro: true }, taps: { 4: { fds: [3], isMultiQueue: false } }, held: { a: 4 },
} }

function directoryOf(t: ExecutionContext): string {
  const directory = mkdtempSync(`${tmpdir()}/tapmesh-offer-`)
  t.teardown(() => rmSync(directory, { recursive: true }))
  return directory
}

test('an offer counts only while its process runs; one of another version names only the process', t => {
  const directory = directoryOf(t)
  const read = (text: string) => {
    writeFileSync(`${directory}/standby.json`, text)
    return readOffer(directory, 'standby')
  }
  writeOffer(directory, 'standby', OFFER)
  t.deepEqual(readOffer(directory, 'standby'), OFFER)
  t.deepEqual(read(JSON.stringify({ ...OFFER, version: 0 })), { ...OFFER, descriptors: undefined })
  const init = { pid: 1, start: processStart(1) }
  for (const over of [{ start: '0' }, { pid: 2 ** 30, start: null }, init, { pid: 'self' }]) {
    t.is(read(JSON.stringify({ ...OFFER, ...over })), null)
  }
  for (const text of ['', '{', 'null', '[]']) t.is(read(text), null)
})

test('bulk sockets are taken only from a release that holds them', t => {
  const directory = directoryOf(t)
  const light = OFFER.descriptors.sockets
  const both = { ...light, bulk: { receivers: [8], senders: [9] } }
  const offer = { ...OFFER, descriptors: { ...OFFER.descriptors, sockets: { ...both, second: both } } }
  writeOffer(directory, 'standby', offer)
  const copied = copyOffered(directory, 'standby', readOffer(directory, 'standby'), (_, fd) => fd + 100)
  t.deepEqual(copied.sockets.second.bulk, { receivers: [108], senders: [109] })
  writeFileSync(`${directory}/standby.json`, JSON.stringify({ ...offer, version: 2 }))
  t.deepEqual(readOffer(directory, 'standby').descriptors.sockets, { ...light, second: light })
})

test('all descriptors are copied, or none stays open', t => {
  const directory = directoryOf(t)
  writeOffer(directory, 'daemon', OFFER)
  t.deepEqual(copyOffered(directory, 'daemon', OFFER, (_, fd) => fd + 100), { held: { a: 104 },
    sockets: { receivers: [101], senders: [102], gro: true }, taps: { 4: { fds: [103], isMultiQueue: false } } })
  const refuse = (): never => { throw new Error('EPERM') }
  for (const interrupt of [refuse, () => withdrawOffer(directory, 'daemon')]) {
    const copies: number[] = []
    t.is(copyOffered(directory, 'daemon', OFFER, (_, fd) => {
      if (fd === 3) interrupt()
      return copies[copies.push(openSync(directory, 'r')) - 1]
    }), null)
    // Another thread may have reused the number, but not for this directory.
    const isOpen = (fd: number): boolean => {
      try {
        return fstatSync(fd).isDirectory()
      } catch {
        return false
      }
    }
    t.deepEqual([copies.length > 0, copies.filter(isOpen)], [true, []])
  }
})

test('a lock has one holder at a time', t => {
  const path = `${directoryOf(t)}/lock`
  const lock = tryLock(path)
  t.deepEqual([lock === null, tryLock(path)], [false, null])
  t.throws(() => tryLock(`${path}/below`), { message: /ENOTDIR|not a directory/i })
  closeDescriptor(lock)
})
