// The writing part of a ClusterLink that needs no majority.
export function directWrites(write) {
  return {
    write,
    flush: async () => {},
    unmarkRows: async () => {},
    replicateContents: async () => {},
    change: async plan => {
      const { result, writes } = plan()
      if (writes.length > 0) write(writes)
      return result?.()
    },
  }
}
