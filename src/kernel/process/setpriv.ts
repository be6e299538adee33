// The arguments of setpriv(1), which runs a command as another user or with fewer capabilities.
import { LINUX_CAPABILITIES } from '../../base/linux-capabilities.ts'
import { maySetGroups } from '../namespace/user-namespace.ts'

type Identity = Readonly<{ uid: number; gid: number; groups: readonly number[] }>

/** @param capabilities the command's bounding set, such as ["CAP_KILL"]; null: unchanged */
export function setprivArguments({ gid, groups, uid }: Identity, capabilities: readonly string[] | null): string[] {
  // By number, because an older setpriv does not know the names of newer capabilities.
  const kept = capabilities?.map(name => `,+cap_${LINUX_CAPABILITIES.indexOf(name)}`).join('')
  const keepsGroups = uid === 0 && groups.every(group => group === 0) && !maySetGroups()
  return [`--reuid=${uid}`, `--regid=${gid}`, keepsGroups ? '--keep-groups' : `--groups=${groups.join(',')}`,
    ...kept === undefined ? [] : ['--inh-caps=-all', `--bounding-set=-all${kept}`], '--']
}
