// The types of `tapmesh/overlay`. This file imports nothing, so the package's declarations expose no internals.
/// <reference lib="esnext.disposable" preserve="true" />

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
  /** The IPv4 addresses of machines that do not gossip, but have a kernel VXLAN device with `vni` and `vxlanPort`. */
  staticPeers?: readonly string[] | undefined
  /** Receives diagnostic messages, whose text and fields may change. Without it, nothing is logged. */
  onLog?: ((entry: { level: string; message: string; [field: string]: unknown }) => void) | undefined
}

export interface AttachOptions {
  /** An unused address of the subnet, without a prefix length. Default: a free one, from the upper half if possible. */
  address?: string | undefined
  /** Use the namespace of that name, and never delete it. Default: create one. */
  existing?: boolean | undefined
  /** Use the network namespace of this process. The name then only identifies it in the overlay. */
  pid?: number | undefined
  /** As `pid`, for the absolute path of a network namespace, such as `/proc/1234/ns/net`. */
  path?: string | undefined
  /** The name of the TAP in the namespace. Default: `eth0`. */
  interface?: string | undefined
}

export interface VipOptions {
  /** Namespaces that are attached on this host. */
  backends: readonly string[]
  /** Default: `rr`, round robin. */
  scheduler?: Vip['scheduler'] | undefined
}

export interface WaitOptions {
  timeoutMs?: number | undefined
}

/** An endpoint matches if it has all the given values. At least one is required. */
export interface EndpointFilter {
  address?: string | undefined
  host?: string | undefined
  namespace?: string | undefined
}

export interface Peer {
  readonly name: string
  readonly address: string
  readonly state: 'alive' | 'suspect' | 'dead' | 'left'
  /** `closed`: VXLAN is lost in at least one direction, so new connections to a VIP avoid this peer's backends. */
  readonly tunnel: 'open' | 'closed' | 'unknown'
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
  /** The addresses of the backends that take new connections, on all live hosts. */
  readonly backends: readonly string[]
}

export type ErrorCode = 'TM_USAGE' | 'TM_ABSENT' | 'TM_CONFLICT' | 'TM_NOT_FOUND' | 'TM_UNREACHABLE' | 'TM_TIMEOUT'
  | 'TM_LIMIT' | 'TM_CLOSED' | 'TM_KERNEL' | 'TM_PLANE'

/** Exported as `TapmeshError`. */
export interface OverlayError extends Error {
  readonly code: ErrorCode
  /** Values for a log, which may change. */
  readonly facts: Readonly<Record<string, string | number | boolean | null | undefined>>
}

export type OverlayEvent =
  | Readonly<{ type: 'peer'; action: 'add' | 'update' | 'remove'; peer: Peer }>
  | Readonly<{ type: 'endpoint'; action: 'add' | 'update' | 'remove'; endpoint: Endpoint }>
  | Readonly<{ type: 'vip'; action: 'add' | 'update' | 'remove'; vip: Vip }>
  /** Two hosts claimed an address before they knew of each other. `winner` and `loser` are their names. */
  | Readonly<{ type: 'conflict'; address: string; winner: string; loser: string }>
  /** An attached interface was deleted; or, with `isFatal`, forwarding failed and the overlay is closing. */
  | Readonly<{ type: 'error'; error: OverlayError; isFatal: boolean }>

/** One host's part of an overlay network. Changes run one at a time, in the order of the calls. */
export interface Overlay {
  /**
   * Resolves when one of `seeds`, given as `IP` or `IP:PORT`, is a peer. This host's own address is skipped.
   * After `timeoutMs` (default: 15,000) it rejects, but the overlay keeps trying the seeds until it is closed.
   */
  join(seeds: readonly string[], options?: WaitOptions): Promise<void>
  /** Gives the named network namespace a TAP in the overlay. */
  attach(namespace: string, options?: AttachOptions): Promise<Endpoint>
  /** Removes the TAP, and deletes the namespace if attach() created it. */
  detach(namespace: string): Promise<void>
  /**
   * Sets this host's backends of a virtual IP. Every host balances over the backends of all hosts. A backend that is no
   * longer listed keeps its connections while it is attached.
   */
  setVip(address: string, options: VipOptions): Promise<void>
  /** Withdraws this host's backends. The VIP exists until no live host sets it. */
  removeVip(address: string): Promise<void>
  /**
   * Removes the namespace from this host's VIPs, and resolves when its connections through them have ended on all hosts.
   * After `timeoutMs` (default: 30,000) it rejects, and the connections continue.
   */
  drain(namespace: string, options?: WaitOptions): Promise<void>
  /** Resolves with a matching active endpoint once this host forwards to it. Rejects after `timeoutMs` (default: 15,000). */
  waitForEndpoint(filter: EndpointFilter, options?: WaitOptions): Promise<Endpoint>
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
  /** Calls close(), for `await using`. */
  [Symbol.asyncDispose](): Promise<void>
}
