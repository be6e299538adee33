// The modes of a service, and the values of other options that the CLI needs without loading a schema.

export const SERVICE_MODES = ['replicated', 'global', 'replicated-job', 'global-job'] as const
export type ServiceMode = typeof SERVICE_MODES[number]

export const isGlobalMode = (mode: ServiceMode | undefined): boolean => mode === 'global' || mode === 'global-job'
export const isJobMode = (mode: ServiceMode | undefined): boolean => mode === 'replicated-job' || mode === 'global-job'

export const JOB_POLICY_REFUSAL = 'update and rollback configuration is not supported for jobs; remove these options'

export const DOCKER_API_LEVELS = ['read-only', 'full', 'host'] as const
export const NODE_LOSS_ACTIONS = ['wait', 'replace'] as const
export const PORT_FAMILIES = ['ipv4', 'ipv6', 'both'] as const
export const NEAREST_PATTERN = /^(?:none|node|node\.labels\.[\w./-]+)$/
export const NEAREST_VALUES = '"node", "node.labels.KEY" or "none"'
