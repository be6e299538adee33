// hot: conversion between the two addresses of an endpoint or VIP; see cluster/networks/dual-stack.ts
//
// The tables hold only IPv4 addresses. An IPv6 address is converted, and then looked up as an IPv4 address.
import { NETWORK_DELTA6, NETWORK_PREFIX6 } from './image.ts'
import { networkWord, type Tables } from './tables.ts'

/** No endpoint or VIP has the address 0.0.0.0. */
export const NOT_DERIVED = 0

export function hasIpv6(tables: Tables, network: number): boolean {
  return networkWord(tables, network, NETWORK_PREFIX6) !== 0
}

/**
 * The IPv4 address, signed, for the IPv6 address at `at`; NOT_DERIVED if that is outside the first /96 of the network's
 * prefix. The result may be outside the IPv4 subnet, where lookups find nothing.
 */
export function ipv4OfIpv6(tables: Tables, network: number, view: DataView, at: number): number {
  const first = networkWord(tables, network, NETWORK_PREFIX6)
  if (first === 0 || view.getInt32(at) !== first
    || view.getInt32(at + 4) !== networkWord(tables, network, NETWORK_PREFIX6 + 1)
    || view.getInt32(at + 8) !== networkWord(tables, network, NETWORK_PREFIX6 + 2)) return NOT_DERIVED
  return view.getInt32(at + 12) ^ networkWord(tables, network, NETWORK_DELTA6)
}

/** Writes the 16 bytes of the IPv6 address for an IPv4 address of a dual-stack network. */
export function writeIpv6OfIpv4(tables: Tables, network: number, address: number, view: DataView, at: number): void {
  view.setInt32(at, networkWord(tables, network, NETWORK_PREFIX6))
  view.setInt32(at + 4, networkWord(tables, network, NETWORK_PREFIX6 + 1))
  view.setInt32(at + 8, networkWord(tables, network, NETWORK_PREFIX6 + 2))
  view.setInt32(at + 12, address ^ networkWord(tables, network, NETWORK_DELTA6))
}
