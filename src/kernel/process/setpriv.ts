// The arguments of setpriv(1), which runs a command as another user or with fewer capabilities.

type Identity = Readonly<{ uid: number; gid: number; groups: readonly number[] }>

/** @param capabilities the command's bounding set, such as ["CAP_KILL"]; null: unchanged */
export function setprivArguments({ gid, groups, uid }: Identity, capabilities: readonly string[] | null): string[] {
  const kept = capabilities?.map(name => `,+${name.slice('CAP_'.length).toLowerCase()}`).join('')
  return [`--reuid=${uid}`, `--regid=${gid}`, `--groups=${groups.join(',')}`,
    ...kept === undefined ? [] : ['--inh-caps=-all', `--bounding-set=-all${kept}`], '--']
}
