// The address to which the packet workers' sockets are bound.

export type UnderlayAddress = Readonly<{
  device: string
  /** IPv4, or IPv6 on an IPv6-only node. IPv6 addresses are in canonical form. */
  address: string
  /** The second address of a dual-stack node. Only beside an IPv4 `address`. */
  address6?: string
  mtu: number
}>

/** Of a node that has no address yet. Other nodes cannot reach it. It is recognized by identity. */
export const NO_UNDERLAY = Object.freeze({ device: 'lo', address: '127.0.0.1', mtu: 1500 })
