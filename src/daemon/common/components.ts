// Starts the daemon's components in order, and stops them in reverse.

/** One without `start` is active from its creation. One whose `start` fails cleans up after itself. */
export type Component = Readonly<{ start?(): unknown; stop?(): unknown }>

export class Components {
  readonly #active: Component[] = []

  /** After a failure, call stop() to undo what has started. */
  async start(...components: readonly Component[]): Promise<void> {
    for (const [n, component] of components.entries()) {
      try {
        await component.start?.()
        this.#active.push(component)
      } catch (error) {
        this.#active.push(...components.slice(n).filter(one => one.start === undefined))
        throw error
      }
    }
  }

  /** Stops every component, even if some fail. @throws the first failure */
  async stop(): Promise<void> {
    const errors: unknown[] = []
    for (const component of this.#active.splice(0).reverse()) {
      try {
        await component.stop?.()
      } catch (error) {
        errors.push(error)
      }
    }
    if (errors.length > 0) throw errors[0]
  }
}
