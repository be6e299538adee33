// News that waits to be told, one piece per node: memberlist's TransmitLimitedQueue (queue.go).
// What was told least comes first, then what is longest, then what is newest.

type News = { readonly subject: string; readonly octets: Uint8Array; readonly number: number; transmits: number }

export class GossipQueue {
  readonly #news = new Map<string, News>()
  /** The same, in the order in which it is sent. */
  readonly #sorted: News[] = []
  #number = 0

  get size(): number {
    return this.#news.size
  }

  /** Replaces what is there about `subject`, so there is never more than one piece per node. */
  put(subject: string, octets: Uint8Array): void {
    this.#number += 1
    this.delete(subject)
    this.#insert({ subject, octets, number: this.#number, transmits: 0 })
  }

  delete(subject: string): void {
    const news = this.#news.get(subject)
    if (news === undefined) return
    this.#news.delete(subject)
    this.#sorted.splice(this.#placeOf(news), 1)
  }

  /** Is there anything that was told less often than this? */
  hasBelow(count: number): boolean {
    return (this.#sorted[0]?.transmits ?? Infinity) < count
  }

  /**
   * Messages for one datagram that goes to `copies` nodes.
   * @param budgetOctets   all of them together, each with `overheadOctets` around it
   * @param limit          what was told so often is forgotten
   * @param isFreshOnly    nothing that was told before
   */
  take(budgetOctets: number, overheadOctets: number, limit: number, copies = 1,
    isFreshOnly = false): Uint8Array[] {
    const taken: News[] = []
    let free = budgetOctets
    for (const news of this.#sorted) {
      const octets = news.octets.length + overheadOctets
      if (octets > free || (isFreshOnly && news.transmits > 0)) continue
      free -= octets
      taken.push(news)
    }
    for (const news of taken) {
      this.delete(news.subject)
      news.transmits += copies
      if (news.transmits < limit) this.#insert(news)
    }
    return taken.map(({ octets }) => octets)
  }

  #insert(news: News): void {
    this.#news.set(news.subject, news)
    this.#sorted.splice(this.#placeOf(news), 0, news)
  }

  #placeOf(news: News): number {
    let low = 0
    let high = this.#sorted.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (order(this.#sorted[middle]!, news) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

function order(a: News, b: News): number {
  return a.transmits - b.transmits || b.octets.length - a.octets.length || b.number - a.number
}
