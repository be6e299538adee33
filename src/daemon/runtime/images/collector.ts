// Removes unused images that can be pulled again while their file system is fuller than `images.pruneAbovePercent`.
import { statfsSync } from 'node:fs'
import type { Cancel } from '../../../base/clock.ts'
import type { Needs } from '../../network/parts.ts'
import { knowsServices } from '../disk/service-needs.ts'
import type { Images } from './images.ts'
import { removeUnneeded } from './removal.ts'

const CHECK_INTERVAL_MS = 60_000

type Parts = Needs<'clock' | 'config' | 'log' | 'state'>

/** As df(1) computes it. */
function usedPercentOf(path: string): number {
  const { bavail, bfree, blocks } = statfsSync(path)
  return 100 * (blocks - bfree) / (blocks - bfree + bavail)
}

export class ImageCollector {
  readonly #parts: Parts
  readonly #images: Images
  readonly #usedPercent: (path: string) => number
  #cancel: Cancel | undefined
  #running: Promise<void> | undefined
  #isStopped = false
  #wasFull = false

  constructor(parts: Parts, images: Images, usedPercent = usedPercentOf) {
    this.#parts = parts
    this.#images = images
    this.#usedPercent = usedPercent
  }

  start(): void {
    this.#images.onPullEnd = () => void this.collect()
    this.#cancel = this.#parts.clock.every(CHECK_INTERVAL_MS, () => void this.collect())
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel?.()
  }

  /** Never rejects. */
  collect(): Promise<void> {
    return this.#running ??= this.#pass()
      .catch((err: unknown) => this.#parts.log.warn({ err }, 'failed to remove unused images'))
      .finally(() => this.#running = undefined)
  }

  async #pass(): Promise<void> {
    const { clock, config, log } = this.#parts
    const images = this.#images
    const { podman, pulled } = images
    const isFull = (): boolean =>
      !this.#isStopped && podman.hasStore && this.#usedPercent(podman.store) > config.images.pruneAbovePercent
    // The delay also covers the time from a pull to the creation of the service or container that it was for.
    const isIdle = (id: string): boolean =>
      clock.wallMs() - pulled.usedAtMs(id) >= config.images.keepUnusedSeconds * 1000 && !images.isUsed(id)
    if (isFull() && knowsServices(this.#parts) && pulled.ids().some(isIdle)) {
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
