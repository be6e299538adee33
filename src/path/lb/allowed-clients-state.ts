// The memory that allowed-clients.ts works in. Each packet worker has its own.

export const ADDRESS_BYTES = 16
/** The IPv6 client of a flow, then the address that it called. */
export const ADDRESSES = new DataView(new ArrayBuffer(2 * ADDRESS_BYTES))
