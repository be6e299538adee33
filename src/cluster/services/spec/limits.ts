// Limits of task templates. They are apart from the schemas, so that commands need not load zod.

/** Networks of a task, container or service. The ingress network does not count. */
export const NETWORKS_PER_TASK_MAX = 128
/** The longest time from SIGTERM to SIGKILL: a day. */
export const GRACE_MS_MAX = 86_400_000
/** The longest delay or monitoring period: a week. */
export const DURATION_MS_MAX = 604_800_000
/** For the shim's mounts and, in a container, for crun. */
export const SETUP_MS_MAX = 120_000

/** Entries of each option that is a list or a mapping. */
export const OPTION_ENTRIES_MAX = 256

/** Why Docker's option "size" has no effect. */
export const NO_QUOTA = 'volumes have no size limit'
/** PID_MAX_LIMIT of linux/threads.h. No task can exceed it, so this value of `limitPids` means no limit. */
export const PIDS_UNLIMITED = 4_194_304
/** The names of the environment variables that a service can unset. */
export const VARIABLE_NAME = /^[^=:\s\0]{1,255}$/
