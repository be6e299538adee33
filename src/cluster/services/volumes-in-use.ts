// Names the volumes of a node in which services keep data, for messages of the daemon and the CLI.

type Volume = Readonly<{ name: string; node: Readonly<{ id: string }>; services: readonly string[] }>

const NAMED_MAX = 10

/** Such as 'data (db), queue (mq)'; null if there are none. */
export function volumesInUse(volumes: readonly Volume[], nodeId: string): string | null {
  const used = volumes.filter(({ node, services }) => node.id === nodeId && services.length > 0)
  return used.length === 0 ? null : namesOf(used)
}

export function namesOf(volumes: readonly Volume[]): string {
  const named = volumes.slice(0, NAMED_MAX)
    .map(({ name, services }) => services.length === 0 ? name : `${name} (${services.join(', ')})`)
  return named.join(', ') + (volumes.length > NAMED_MAX ? ` and ${volumes.length - NAMED_MAX} more` : '')
}
