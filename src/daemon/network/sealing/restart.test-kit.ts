// A node that restarts, and one peer that records the wire: the real keys, files and cipher, and the switch in memory.
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import type { ExecutionContext } from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { makeRing, rotate } from '../../../cluster/identity/keyring.ts'
import { deriveNetworkKey, deriveTunnelKey } from '../../../cluster/sealing/keys.ts'
import type { SealingRow } from '../../../cluster/sealing/rows.ts'
import { AesOcb } from '../../../kernel/libcrypto.ts'
import { breathe } from '../../../path/engine.ts'
import { udpFrame } from '../../../path/frames.test-kit.ts'
import { Lab, type LabHost, VNI } from '../../../path/lab.test-kit.ts'
import { type SealedTunnel, Sealing } from '../../../path/sealing/associations.ts'
import { makeReplayWindows } from '../../../path/sealing/replay-window.ts'
import { NONCE_AT, NONCE_OCTETS } from '../../../wire/sealed.ts'
import { NetworkKeys } from './network-keys.ts'
import { SealingStore, type StoreSpec } from '../../../overlay/workers/sealing-store.ts'

const PEER_PORTS = 2
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
const drawSalt = (): string => hex(randomBytes(16))
const log = pino({ level: 'silent' })

// Their memory is large, so all nodes use the same hosts, one after the other.
const lab = new Lab({ mtu: 1416, strict: true, isSealed: true })
const [near, far] = [lab.host(0), lab.host(1)]
const [a, b] = [near.addEndpoint('10.0.1.11'), far.addEndpoint('10.0.1.12')]
lab.share()
const roomAt = near.plane.ring.reserved[0]!

function startWorker({ plane }: LabHost, worker: number, sourcePorts: number): void {
  plane.sealing?.adopt(plane.tables, [])
  plane.ring.reserved[0] = roomAt
  plane.sealing = new Sealing({ ring: plane.ring, cipher: new AesOcb(plane.ring), counters: plane.counters, worker,
    sourcePorts })
}

export class RestartingNode {
  readonly root = mkdtempSync('/dev/shm/tapmesh-sealing-')
  readonly run = `${this.root}/run`
  readonly state = `${this.root}/state`
  readonly clock = new FakeClock(0)
  readonly warnings: string[] = []
  /** Every key and nonce that the node has encrypted with, and every frame that its task has received. */
  readonly nonces: string[] = []
  readonly delivered: string[] = []
  /** The node's copy of the `sealing` table. */
  sealings = new Map<string, SealingRow & { stamp: bigint }>()
  served = new Set(['net'])
  store!: SealingStore
  /** Called when the cipher starts to encrypt, and when a frame is handed to the task. */
  onUse = (): void => {}
  readonly publisher = { isHeld: false, publishKeys: () => this.publish() }
  readonly #identity = { authorityKey: generateKeyPairSync('ed25519').privateKey,
    ring: makeRing([1, 2, 3].map(() => randomBytes(32)), 0) }
  readonly #peerKeys = [this.#newestKey()]
  readonly #recorded: Uint8Array[] = []
  #peerRow!: SealingRow & { stamp: bigint }
  #keys: NetworkKeys | null = null
  #spec!: StoreSpec
  #tunnels: readonly SealedTunnel[] = []
  #counter = 0
  #isKilled = false

  constructor(t: ExecutionContext) {
    for (const path of [this.run, `${this.state}/identity`]) mkdirSync(path, { recursive: true })
    t.teardown(() => this.remove())
    startWorker(far, 0, PEER_PORTS)
    this.changePeerSalt()
  }

  get row(): SealingRow | undefined {
    return this.sealings.get('one/net')
  }

  /** Ends the current process without notice, and resumes forwarding without the control plane. */
  restart(over: Partial<StoreSpec> = {}, worker = 0): void {
    this.kill()
    this.#spec = { directory: this.run, isResumed: true, workers: 2, sourcePorts: 2,
      onWarning: ({ reason }) => this.warnings.push(String(reason)), ...over }
    this.#isKilled = false
    this.store = new SealingStore(this.#spec)
    startWorker(near, worker, this.#spec.sourcePorts)
    const { cipher } = near.plane.sealing!
    const seal = cipher.seal.bind(cipher)
    cipher.seal = (key, headerAt, ...rest) => {
      const nonce = near.plane.ring.octets.subarray(headerAt + NONCE_AT, headerAt + NONCE_AT + NONCE_OCTETS)
      this.nonces.push(hex(this.#tunnels[0]!.outbound!.key) + hex(nonce))
      this.onUse()
      return seal(key, headerAt, ...rest)
    }
    this.#adopt(this.store.tunnels)
  }

  /** Nothing that the process does from now on reaches its files. */
  kill(): void {
    this.#isKilled = true
    this.store?.close()
    this.#keys?.close()
    this.#keys = null
  }

  /** Starts the control plane if necessary, and does what the publisher does. */
  publish(): void {
    const { sourcePorts, workers } = this.#spec
    const sealings = (): unknown => this.sealings
    const keys = this.#keys ??= new NetworkKeys({
      config: { paths: { state: this.state } }, ...withLoops({ log, clock: this.clock }),
      state: { disk: { run: job => job() }, unsaved: new Map(), networks: new Map([['net', { vni: VNI }]]) },
      plane: { publisher: this.publisher, tunnel: { sockets: { senders: Array(sourcePorts) } },
        datapath: { workers, sealing: this.store, generation: Infinity } },
    }, { identity: this.#identity, nodeId: 'one', records: {
      networks: new Map([['net', { encrypted: true, createdAt: '', vni: VNI }]]),
      nodes: new Map([['two', { hidden: false }]]), dataAddresses: new Map([['two', { advertised: '192.168.56.12' }]]),
      get sealings() { return sealings() },
    } }, true, (state, held) =>
      writeFileSync(`${state}/identity/network-keys`, JSON.stringify({ format: 1, keys: held }), { mode: 0o600 }))
    const row = keys.serve(this.served).get('one/net')
    if (this.#isKilled) return
    if (row === undefined) this.sealings.delete('one/net')
    else this.sealings.set('one/net', { ...row, stamp: 0n })
    if (this.publisher.isHeld) return
    const tunnels = keys.tunnels(++this.#counter)
    if (!this.#isKilled) this.#adopt(tunnels)
  }

  /** The peer has the new key at once. The node gets it in its next `publish`. */
  rotate(): void {
    this.#identity.ring = rotate(this.#identity.ring, randomBytes(32), 10 + ++this.#counter, 0)
    this.#peerKeys.unshift(this.#newestKey())
    this.changePeerSalt(this.#peerRow.salt)
  }

  changePeerSalt(salt = drawSalt()): void {
    this.#peerRow = { salt, lanes: PEER_PORTS, keys: this.#peerKeys.slice(0, 4).map(({ id }) => id), fault: null,
      stamp: BigInt(++this.#counter) }
    this.catchUp()
  }

  catchUp(): void {
    this.sealings.set('two/net', this.#peerRow)
  }

  /** Sends a frame in each direction, and returns how many of the two arrived. */
  exchange(): number {
    const { row } = this
    const own = { node: 'one', salt: row?.salt ?? drawSalt() }
    const peer = { node: 'two', salt: this.#peerRow.salt }
    const association = (key, from, to) => {
      const derived = deriveTunnelKey(key, from, to)
      return { id: hex(derived.key), ...derived, windows: makeReplayWindows(row?.lanes ?? 1) }
    }
    const common = this.#peerKeys.find(({ id }) => row?.keys.includes(id))
    far.plane.sealing!.adopt(far.plane.tables, [{ vni: VNI, address: near.address,
      outbound: common === undefined ? null : association(common, peer, own),
      inbound: this.#peerKeys.map(key => association(key, own, peer)) }])
    const payload = Buffer.from(String(++this.#counter))
    b.send(udpFrame(b, a, payload, { sourcePort: this.#counter }))
    breathe(far.plane, far.waiter, 0)
    const datagram = near.underlay.inbound.shift()?.octets
    if (datagram !== undefined) this.#recorded.push(datagram)
    const received = this.#receive(datagram === undefined ? [] : [datagram])
    if (!this.#isKilled) a.send(udpFrame(a, b, payload, { sourcePort: this.#counter }))
    lab.run()
    return received + b.takeAll().length
  }

  /** Sends all recorded datagrams again, and returns how many were counted as replays. */
  replay(): number {
    const replays = (): number => near.drops()['sealed_replayed'] ?? 0
    const before = replays()
    this.#receive(this.#recorded)
    return replays() - before
  }

  remove(): void {
    this.kill()
    rmSync(this.root, { recursive: true, force: true })
  }

  #receive(datagrams: readonly Uint8Array[]): number {
    const port = near.plane.ports[0]!
    const watched = (name: 'send' | 'gather') => (...given) => {
      this.onUse()
      return port[name](...given)
    }
    near.plane.ports[0] = { ...port, send: watched('send'), gather: watched('gather') }
    for (const datagram of datagrams) near.receive(datagram, far.address)
    lab.run()
    near.plane.ports[0] = port
    const frames = a.takeAll().map(hex)
    this.delivered.push(...frames)
    return frames.length
  }

  #adopt(tunnels: readonly SealedTunnel[]): void {
    this.#tunnels = tunnels
    near.plane.sealing!.adopt(near.plane.tables, structuredClone(tunnels))
  }

  #newestKey() {
    return deriveNetworkKey(this.#identity.authorityKey, this.#identity.ring, 'net', '')
  }
}
