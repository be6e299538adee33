// Requests that concern floating addresses.
import { z } from 'zod'
import { flag } from './schema.ts'

/** The daemon checks their number, and explains the limit. */
const constraints = z.array(z.string()).default([])
const services = z.array(z.string().max(256)).default([])
const onPartition = z.enum(['cluster', 'continue']).optional()
  .describe('cluster: its holder needs a majority if the cluster requires one; continue: it needs none')

/** POST /v1/floating-addresses */
export const floatingAddressCreate = z.strictObject({
  address: z.string().max(64).describe("An unused IPv4 or IPv6 address of the nodes' LAN"),
  constraints: constraints.describe('Which nodes may hold it, such as "node.labels.edge==true"'),
  services: services.describe('Names of the services that it follows. By default it follows all'),
  onPartition,
})
export type FloatingAddressCreate = z.input<typeof floatingAddressCreate>

/** POST /v1/floating-addresses/:floating/update */
export const floatingAddressUpdate = z.strictObject({ constraintsAdd: constraints, constraintsRemove: constraints,
  servicesAdd: services, servicesRemove: services, onPartition })
export type FloatingAddressUpdate = z.input<typeof floatingAddressUpdate>

/** DELETE /v1/floating-addresses/:floating */
export const floatingAddressRemove = z.strictObject({
  force: flag.default(false).describe('Remove it even if a service publishes a port on it alone'),
})
