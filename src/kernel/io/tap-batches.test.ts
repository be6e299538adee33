// Batches over a fake kernel that does everything that io_uring allows: it starts some requests or none, and completes
// them late, in any order, short or cancelled. It touches their memory only on completion.
import test from 'ava'
import { makeRandom, pick } from '../../base/prng.ts'
import { EAGAIN, EBUSY, EINTR, EPERM } from '../constants.ts'
import { makeRing, makeRoom } from './ring.ts'
import { BatchedReads, BatchedWrites } from './tap-batches.ts'
import { Uring, URING_ENTRIES } from './uring.ts'

const SEEDS = Number(process.env['SEEDS'] ?? 200)
const ECANCELED = 125
const OP_READ = 22
const ring = makeRing(new WebAssembly.Memory({ initial: 80, maximum: 80 }), 0)
const hex = (at, octets) => Buffer.from(ring.octets.subarray(at, at + octets)).toString('hex')

class MoodyKernel {
  requests = new Int32Array(URING_ENTRIES * 16)
  completions = new Int32Array(URING_ENTRIES * 2 * 4)
  // Close to where they wrap.
  head = 2 ** 31 - 100
  submitTail = Int32Array.of(this.head)
  completionHead = Int32Array.of(this.head)
  completionTail = Int32Array.of(this.head)
  underWay = []
  /** The frames in the device, and those written to it, in the order in which the writes were started. */
  readable = []
  written = []
  isForbidden = false

  constructor(random) {
    this.random = random
    ring.reserved[0] = 0
    ring.taken[0] = 0
  }

  submit(count) {
    if (this.isForbidden) return -EPERM
    if (pick(this.random, 4) === 0) return -[EINTR, EAGAIN, EBUSY][pick(this.random, 3)]
    const begun = 1 + pick(this.random, count)
    for (let i = 0; i < begun; i++) this.#begin()
    for (let left = pick(this.random, this.underWay.length + 1); left > 0; left--) this.wait()
    return begun
  }

  wait() {
    const [[token, end]] = this.underWay.splice(pick(this.random, this.underWay.length), 1)
    this.completions.set([token, 0, end()], (this.completionTail[0] & (2 * URING_ENTRIES - 1)) * 4)
    this.completionTail[0] += 1
  }

  #begin() {
    const [op, , , , at, , length, , token] = this.requests.subarray((this.head & (URING_ENTRIES - 1)) * 16)
    this.head = this.head + 1 | 0
    const mood = pick(this.random, 20)
    if (mood < 2) this.underWay.push([token, () => mood === 0 ? -ECANCELED : -EAGAIN])
    else this.underWay.push([token, op === OP_READ ? this.#read(at) : mood === 2 ? () => 3 : this.#write(at, length)])
  }

  #read(at) {
    const frame = this.readable.shift()
    return () => {
      if (frame !== undefined) ring.octets.set(frame, at)
      return frame?.length ?? -EAGAIN
    }
  }

  #write(vectors, count) {
    const place = this.written.push('') - 1
    return () => {
      for (let at = vectors / 4; at < vectors / 4 + count * 4; at += 4) this.written[place] += hex(ring.words[at], ring.words[at + 2])
      return this.written[place].length / 2
    }
  }
}

const noise = (random, length) => Buffer.from(Array.from({ length }, random))

test('reads: each frame comes once, in order, and stays until it is released', t => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = makeRandom(seed)
    const kernel = new MoodyKernel(random)
    const reads = new BatchedReads(ring, new Uring(kernel, 0))
    kernel.readable = Array.from({ length: 200 }, () => noise(random, pick(random, 100) === 0 ? 10_000 : 1 + pick(random, 90)))
    const wanted = kernel.readable.map(frame => frame.subarray(10).toString('hex'))
    const got = []
    while (kernel.readable.length > 0) {
      const held = []
      for (let port = 0; port < 3; port++) {
        const count = reads.read(7, 2, 64)
        t.is(kernel.underWay.length, 0)
        for (let i = 2; i < count; i++) held.push([ring.at[i], ring.length[i]])
      }
      got.push(...held.map(([at, octets]) => hex(at, octets)))
      reads.release()
    }
    t.is(got.join(), wanted.join(), `seed ${seed}`)
  }
})

/** Writes a batch from one head, as the switch does. Returns the writes as text. */
function writeBatch(random, kernel, writes, room, length) {
  const sent = Array.from({ length }, (_, n) => {
    const count = pick(random, 3) === 0 ? 1 + pick(random, 128) : 1
    const pieceAt = Int32Array.from({ length: count }, (_, i) => room + 64 + n + i)
    ring.octets.set(noise(random, 10), room)
    const text = hex(room, 10) + hex(pieceAt[0], count)
    if (!writes.queue(7, room, 10, pieceAt, new Int32Array(count).fill(1), 0, count)) kernel.written.push(text)
    return text
  })
  writes.flush()
  return sent
}

function writer(seed) {
  const random = makeRandom(seed)
  const kernel = new MoodyKernel(random)
  const writes = new BatchedWrites(ring, new Uring(kernel, 0))
  const room = makeRoom(ring, 1024)
  ring.octets.set(noise(random, 1024), room)
  const refused = []
  writes.onRefused = (errno, frames, octets) => refused.push({ errno, frames, octets })
  return { kernel, refused, write: length => writeBatch(random, kernel, writes, room, length) }
}

test('writes: each one arrives whole and in order, or is reported as refused', t => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { kernel, refused, write } = writer(seed)
    const sent = [3, 200, 1, 40].flatMap(write)
    t.is(kernel.underWay.length, 0)
    const arrived = new Set(kernel.written)
    t.is(kernel.written.join(), sent.filter(text => arrived.has(text)).join(), `seed ${seed}`)
    const lost = sent.filter(text => !arrived.has(text)).map(text => text.length / 2 - 10)
    t.deepEqual(refused.map(({ frames, octets }) => [frames, octets]), lost.map(count => [count, count]), `seed ${seed}`)
  }
})

test('a request that the kernel will not start is refused with its reason, and not started later', t => {
  const { kernel, refused, write } = writer(1)
  kernel.isForbidden = true
  t.deepEqual(write(5).slice(0, 2), kernel.written, 'two go by plain calls')
  t.deepEqual(refused.map(({ errno }) => errno), [EPERM, EPERM, EPERM])
  t.is(kernel.submitTail[0], kernel.head)
})

test('the wait for a request that never completes is bounded', t => {
  const { kernel, write } = writer(1)
  kernel.wait = () => {}
  t.throws(() => write(5), { message: /did not complete; set plane.uringReads/ })
})
