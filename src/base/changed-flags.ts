// V8 rejects bytecode that was compiled with other flags. So a process that changes one must not write the bytecode cache.

/** The key of environment data (node:worker_threads) that is true after such a change. Later threads inherit it. */
export const HAS_CHANGED_V8_FLAGS = 'tapmesh.hasChangedV8Flags'
