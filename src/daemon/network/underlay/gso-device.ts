// The TUN device that tunnel-gso.ts keeps.
/** Reverse path filtering rejects everything from a device without an address. */
export const GSO_DEVICE_ADDRESS = '127.0.16.1'
