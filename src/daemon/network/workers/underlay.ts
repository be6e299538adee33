// The underlay of a node that has no address yet. It is apart from underlay/, which loads netlink.

/** Other nodes cannot reach it. It is recognized by identity. */
export const NO_UNDERLAY = Object.freeze({ device: 'lo', address: '127.0.0.1', mtu: 1500 })
