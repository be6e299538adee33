// Requests that concern floating addresses.
import { z } from 'zod'
import { FLOATING_CONSTRAINTS_MAX } from '../../cluster/floating/rows.ts'
import { flag } from './schema.ts'

const constraints = z.array(z.string()).max(FLOATING_CONSTRAINTS_MAX).default([])

/** POST /v1/floating-addresses */
export const floatingAddressCreate = z.strictObject({
  address: z.string().max(64).describe("An unused IPv4 or IPv6 address of the nodes' LAN"),
  constraints: constraints.describe('Which nodes may hold it, such as "node.labels.edge==true"'),
})
export type FloatingAddressCreate = z.input<typeof floatingAddressCreate>

/** POST /v1/floating-addresses/:floating/update */
export const floatingAddressUpdate = z.strictObject({ constraintsAdd: constraints, constraintsRemove: constraints })
export type FloatingAddressUpdate = z.input<typeof floatingAddressUpdate>

/** DELETE /v1/floating-addresses/:floating */
export const floatingAddressRemove = z.strictObject({
  force: flag.default(false).describe('Remove it even if a service publishes a port on it alone'),
})
