// Runs a member of the mesh over a transport, with one clock and one timer. What happens is told to
// the program above, one piece after the other, also when that says something meanwhile.
import { type Alarm, makeAlarm } from '../../base/alarm.ts'
import type { Clock } from '../../base/clock.ts'
import type { MeshEffect, MeshEvent, MeshNews } from './events.ts'
import type { Mesh } from './mesh.ts'
import type { MeshTransport, TransportHandlers } from './transport.ts'

type MeshDriverOptions = Readonly<{
  mesh: Mesh
  transport: MeshTransport
  clock: Clock
  alarm?: Alarm
  onNews: (news: MeshNews) => void
  /** Keepalives are about to be sent, and messages that are sent now share their datagrams. */
  onRound?: () => void
}>

export class MeshDriver {
  readonly mesh: Mesh
  readonly #transport: MeshTransport
  readonly #clock: Clock
  readonly #alarm: Alarm
  readonly #onNews: (news: MeshNews) => void
  readonly #onRound: (() => void) | undefined
  readonly #waiting: MeshEvent[] = []
  #isBusy = false
  #isClosed = false
  #alarmMs = Infinity

  constructor({ alarm, clock, mesh, onNews, onRound, transport }: MeshDriverOptions) {
    this.mesh = mesh
    this.#transport = transport
    this.#clock = clock
    this.#alarm = alarm ?? makeAlarm(clock)
    this.#onNews = onNews
    this.#onRound = onRound
  }

  /** What the transport has to call. */
  get handlers(): TransportHandlers {
    return {
      datagram: (from, octets) => this.handle({ type: 'datagram', from, octets }),
      reader: side => this.mesh.reader(side),
      stream: (id, from, read) => this.handle({ type: 'stream', id, from, read }),
      exchanged: (id, read, reason) => this.handle({ type: 'exchanged', id, read, reason }),
    }
  }

  /** @throws what the transport throws */
  async open(): Promise<void> {
    await this.#transport.open(this.handlers)
    this.handle({ type: 'tick' })
  }

  /** From outside, and from within onNews. */
  handle(event: MeshEvent): void {
    if (this.#isClosed) return
    this.#waiting.push(event)
    if (this.#isBusy) return
    this.#isBusy = true
    this.#noteLag()
    try {
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
        const { lastRoundMs } = this.mesh.keepAlive
        for (const effect of this.mesh.step(this.#clock.nowMs(), next, true)) this.#do(effect)
        if (this.mesh.keepAlive.lastRoundMs !== lastRoundMs) this.#onRound?.()
        if (this.#waiting[0]?.type !== 'send') for (const effect of this.mesh.flush()) this.#do(effect)
      }
    } finally {
      this.#isBusy = false
    }
    this.#setAlarm()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#alarm.clear()
    await this.#transport.close()
  }

  #do(effect: MeshEffect): void {
    if (this.#isClosed) return
    switch (effect.type) {
      case 'datagram': return this.#transport.send(effect.to, effect.octets)
      case 'exchange': return this.#transport.exchange(effect)
      case 'answer': return this.#transport.answer(effect.id, effect.octets)
      case 'read-all':
        return this.#transport.whenRead(() => this.handle({ type: 'all-read', id: effect.id }))
      default: this.#onNews(effect)
    }
  }

  #noteLag(): void {
    const nowMs = this.#clock.nowMs()
    this.mesh.lag.note(nowMs, nowMs - this.#alarmMs)
  }

  #setAlarm(): void {
    const nextMs = this.mesh.nextMs()
    if (nextMs === this.#alarmMs || this.#isClosed) return
    this.#alarmMs = nextMs
    this.#alarm.set(nextMs - this.#clock.nowMs(), () => {
      this.#noteLag()
      this.#alarmMs = Infinity
      this.handle({ type: 'tick' })
    })
  }
}
