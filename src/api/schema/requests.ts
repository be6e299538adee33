// Every request schema, under the name by which the route table refers to it.
export * from './connections.ts'
export * from './fault.ts'
export * from './floating.ts'
export * from './policy.ts'
export * from './schema.ts'
export * from './service.ts'
export * from './trace.ts'
