// The modes of a service as users specify them. They are apart from the schemas, so that commands need not load zod.

export const SERVICE_MODES = ['replicated', 'global', 'replicated-job', 'global-job'] as const
export type ServiceMode = typeof SERVICE_MODES[number]

export const isGlobalMode = (mode: ServiceMode | undefined): boolean => mode === 'global' || mode === 'global-job'
export const isJobMode = (mode: ServiceMode | undefined): boolean => mode === 'replicated-job' || mode === 'global-job'

export const JOB_POLICY_REFUSAL = 'update and rollback configuration is not supported for jobs; remove these options'
