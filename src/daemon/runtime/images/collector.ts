// Removes unused images that can be pulled again while their file system is fuller than `images.pruneAbovePercent`.
import { statfsSync } from 'node:fs'
import { LONG_STUCK_MS, type Loop } from '../../../base/loop.ts'
import type { Needs } from '../../network/parts.ts'
import { knowsServices } from '../disk/service-needs.ts'
import type { Images } from './images.ts'
import { removeUnneeded } from './removal.ts'

const CHECK_INTERVAL_MS = 60_000

type Parts = Needs<'clock' | 'config' | 'log' | 'loops' | 'state'>

/** As df(1) computes it. */
function usedPercentOf(path: string): number {
  const { bavail, bfree, blocks } = statfsSync(path)
  return 100 * (blocks - bfree) / (blocks - bfree + bavail)
}

export class ImageCollector {
  readonly #parts: Parts
  readonly #images: Images
  readonly #usedPercent: (path: string) => number
  readonly #loop: Loop
  #wasFull = false

  constructor(parts: Parts, images: Images, usedPercent = usedPercentOf) {
    this.#parts = parts
    this.#images = images
    this.#usedPercent = usedPercent
    this.#loop = parts.loops.add({ what: 'remove unused images', severity: 'warning', everyMs: CHECK_INTERVAL_MS,
      backoff: { firstMs: 5000, maxMs: CHECK_INTERVAL_MS } }, signal => this.collect(signal))
  }

  start(): void {
    this.#images.onPullEnd = () => this.#loop.run()
    this.#loop.start()
  }

  stop(): void {
    this.#loop.stop()
  }

  /** One pass. */
  async collect(signal?: AbortSignal): Promise<void> {
    const { clock, config, log } = this.#parts
    const images = this.#images
    const { podman, pulled } = images
    const isFull = (): boolean =>
      signal?.aborted !== true && podman.hasStore && this.#usedPercent(podman.store) > config.images.pruneAbovePercent
    // The delay also covers the time from a pull to the creation of the service or container that it was for.
    const isIdle = (id: string): boolean =>
      clock.wallMs() - pulled.usedAtMs(id) >= config.images.keepUnusedSeconds * 1000 && !images.isUsed(id)
    if (isFull() && knowsServices(this.#parts) && pulled.ids().some(isIdle)) {
      this.#loop.noteProgress(LONG_STUCK_MS)
      const { deleted, octets, untagged } = await removeUnneeded(images,
        image => pulled.covers(image) && isIdle(image.id) && isFull(),
        (err, { id }) => log.warn({ err, image: id }, 'failed to remove an unused image'))
      if (deleted.length > 0)
        log.info({ images: deleted.length, tags: untagged, bytes: octets }, 'removed unused images')
    }
    const isStillFull = isFull()
    if (isStillFull && !this.#wasFull) {
      log.info({ path: podman.store, thresholdPercent: config.images.pruneAbovePercent },
        'disk usage is above the threshold, and no image can be removed automatically; run `tapmesh system df`')
    }
    this.#wasFull = isStillFull
  }
}
