// The types of `tapmesh/overlay`. This file imports nothing, so the package's declarations expose no internals.

/** `subnet`, `key`, `vni` and `vxlanPort` must be the same on all hosts. */
export interface OverlayOptions {
  /** An IPv4 address of this host, at which the other hosts reach it. */
  address: string
  /** The overlay's IPv4 subnet, such as `10.9.0.0/16`. Its first address is reserved. */
  subnet: string
  /** 32 random bytes that encrypt and authenticate gossip. VXLAN is not encrypted. */
  key: Uint8Array
  /** Unique among the hosts. Default: the hostname. */
  name?: string | undefined
  /** Default: 4097. */
  vni?: number | undefined
  /** UDP. Default: 4789. */
  vxlanPort?: number | undefined
  /** UDP and TCP. Default: 7946. */
  gossipPort?: number | undefined
  /** Of the attached interfaces. Default and maximum: the MTU of the interface with `address`, less 50 bytes. */
  mtu?: number | undefined
  /** From 1 to 60. Multiplies the time before a silent host is declared dead. Default: 1. */
  failureDetectionMultiplier?: number | undefined
  /** Receives diagnostic messages, whose text and fields may change. Without it, nothing is logged. */
  onLog?: ((entry: { level: string; message: string; [field: string]: unknown }) => void) | undefined
}

export interface AttachOptions {
  /** An unused address of the subnet, without a prefix length. */
  address: string
  /** Use a namespace that exists, and never delete it. Default: create one. */
  existing?: boolean | undefined
  /** The name of the TAP in the namespace. Default: `eth0`. */
  interface?: string | undefined
}

export interface VipOptions {
  /** Namespaces that are attached on this host. */
  backends: readonly string[]
  /** Default: `rr`, round robin. */
  scheduler?: Vip['scheduler'] | undefined
}

export interface Peer {
  readonly name: string
  readonly address: string
  readonly state: 'alive' | 'suspect' | 'dead' | 'left'
}

export interface Endpoint {
  readonly address: string
  readonly host: string
  readonly namespace: string
  /** `conflict`: an older claim has the address, so this endpoint sends and receives nothing. */
  readonly state: 'active' | 'conflict'
}

export interface Vip {
  readonly address: string
  readonly scheduler: 'rr' | 'wrr' | 'lc' | 'sh' | 'maglev'
  /** The addresses of the backends on all live hosts. */
  readonly backends: readonly string[]
}

export type OverlayEvent =
  | Readonly<{ type: 'peer'; action: 'add' | 'update' | 'remove'; peer: Peer }>
  | Readonly<{ type: 'endpoint'; action: 'add' | 'update' | 'remove'; endpoint: Endpoint }>
  | Readonly<{ type: 'vip'; action: 'add' | 'update' | 'remove'; vip: Vip }>
  /** Two hosts claimed an address before they knew of each other. `winner` and `loser` are their names. */
  | Readonly<{ type: 'conflict'; address: string; winner: string; loser: string }>
  /** An attached interface was deleted; or, with `isFatal`, forwarding failed and the overlay is closing. */
  | Readonly<{ type: 'error'; error: Error; isFatal: boolean }>

/** One host's part of an overlay network. Changes run one at a time, in the order of the calls. */
export interface Overlay {
  /**
   * Resolves when one of `seeds`, given as `IP` or `IP:PORT`, is a peer. This host's own address is skipped.
   * After `timeoutMs` (default: 15,000) it rejects, but the overlay keeps trying the seeds until it is closed.
   */
  join(seeds: readonly string[], options?: { timeoutMs?: number | undefined }): Promise<void>
  /** Gives the named network namespace a TAP in the overlay. */
  attach(namespace: string, options: AttachOptions): Promise<void>
  /** Removes the TAP, and deletes the namespace if attach() created it. */
  detach(namespace: string): Promise<void>
  /** Sets this host's backends of a virtual IP. Every host balances over the backends of all hosts. */
  setVip(address: string, options: VipOptions): Promise<void>
  /** Withdraws this host's backends. The VIP exists until no live host sets it. */
  removeVip(address: string): Promise<void>
  /** The other hosts. */
  peers(): Peer[]
  /** The attached namespaces of all live hosts. */
  endpoints(): Endpoint[]
  vips(): Vip[]
  /** This host's packet counters and drop reasons, by name. */
  counters(): { counters: Record<string, number>; drops: Record<string, number> }
  /** Calls `listener` for each later change. Returns a function that stops it. */
  watch(listener: (event: OverlayEvent) => void): () => void
  /** Leaves the overlay, detaches all namespaces and closes the sockets. It may be called more than once. */
  close(): Promise<void>
}
