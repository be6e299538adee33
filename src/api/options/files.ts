// The codec of the secrets and configs of a task.
import type { z } from 'zod'
import { contentId } from '../../cluster/secrets/content-id.ts'
import type { ContentFile } from '../../cluster/secrets/rows.ts'
import { contentOf } from '../values/words.ts'
import type { Codec, Shapes } from './option.ts'

type Kind = 'Secret' | 'Config'

const longReference = ({ int, object, text }: Shapes) =>
  object({ source: text, target: text.optional(), uid: text.optional(), gid: text.optional(), mode: int.optional() })

export function placeOf(kind: Kind, { name, target }: ContentFile): string {
  return target ?? (kind === 'Secret' ? name : `/${name}`)
}

export function files(kind: Kind): Codec<ContentFile[]> {
  const noun = kind === 'Secret' ? 'secret' : 'config'
  return {
    list: (words, option) => words.map(word => contentOf(option, word)),
    shape: yaml =>
      yaml.z.array(yaml.z.union([yaml.text.transform(source => ({ source })), longReference(yaml)]), 'must be a list'),
    fromStack: (references: z.output<ReturnType<typeof longReference>>[] = [], { nameOf }) =>
      references.flatMap(({ gid, mode, source, target = source, uid }) => {
        const name = nameOf(`${noun}s`, source)
        const [owner, group] = [uid, gid].map(id => id === undefined ? undefined : Number(id))
        return name === undefined ? [] : { name, target, mode, uid: owner, gid: group }
      }),
    fromDocker: (container, field) =>
      container.children(field).map(reference => {
        if (reference.has('Runtime')) throw reference.error('Runtime', 'is not supported by tapmesh; specify File')
        const [id, name] = [reference.text(`${kind}ID`), reference.text(`${kind}Name`)]
        if (id !== undefined && name !== undefined && id !== contentId(noun, name)) {
          throw reference.error(`${kind}ID`, `does not belong to ${kind}Name`)
        }
        const file = reference.child('File')
        const [uid, gid] = ['UID', 'GID'].map(owner => {
          const digits = file.text(owner) ?? '0'
          if (!/^\d{1,10}$/.test(digits)) throw file.error(owner, 'must be a numeric ID')
          return Number(digits) || undefined
        })
        return { name: name ?? id, target: file.text('Name'), uid, gid, mode: file.number('Mode') }
      }),
    toDocker: (all, { isDocker }) =>
      all?.map(({ name, target, uid = 0, gid = 0, mode = 0o444 }) => ({
        File: { Name: placeOf(kind, { name, target }), UID: String(uid), GID: String(gid), Mode: mode },
        [`${kind}Name`]: name,
        ...isDocker && { [`${kind}ID`]: contentId(noun, name) },
      })),
  }
}
