// tapmesh image ls: Docker's columns, with one row for each name.
import type { Command } from 'commander'
import { digestOf, repositoryOf } from '../../../cluster/services/spec/image-names.ts'
import type { ImageView } from '../../client.ts'
import { defineList, exactly, type Listing, part } from '../listing.ts'
import { elapsedText, shortId, sizeText } from '../../values/text.ts'
import { addExample } from '../words.ts'

type Row = Readonly<{ image: ImageView; repository: string; tag: string; digest: string }>
const NONE = '<none>'

const LISTING: Listing<Row> = {
  columns: {
    Repository: { heading: 'REPOSITORY', of: ({ repository }) => repository },
    Tag: { heading: 'TAG', of: ({ tag }) => tag },
    Digest: { heading: 'DIGEST', of: ({ digest }) => digest },
    ID: { heading: 'IMAGE ID', of: ({ image }, { isWhole }) => isWhole ? `sha256:${image.id}` : shortId(image.id) },
    CreatedSince: { heading: 'CREATED', of: ({ image }, { nowMs }) => `${elapsedText(image.createdAt, nowMs)} ago` },
    CreatedAt: { heading: 'CREATED AT', of: ({ image }) => image.createdAt },
    Size: { heading: 'SIZE', of: ({ image }) => sizeText(image.octets) },
    Containers: { heading: 'CONTAINERS', of: ({ image }) => String(image.tasks.length) },
  },
  table: ['Repository', 'Tag', 'ID', 'CreatedSince', 'Size'],
  quiet: 'ID',
  filters: {
    reference: part(({ repository, tag }) => `${repository}:${tag}`),
    dangling: exactly(({ tag, repository }) => String(tag === NONE && repository === NONE), ['true', 'false']),
  },
}

export function define(command: Command): void {
  defineList(command, LISTING, async client => (await client.images()).flatMap(rowsOf))
  addExample(command, 'tapmesh image ls', "tapmesh image ls --format '{{.Repository}}:{{.Tag}}'")
}

/** An image that was pulled by digest has a repository but no tag. */
export function rowsOf(image: ImageView): Row[] {
  const digestIn = (repository: string): string =>
    digestOf(image.digests.find(one => repositoryOf(one) === repository) ?? '') || NONE
  if (image.names.length > 0) {
    return image.names.map(name => {
      const repository = repositoryOf(name)
      return { image, repository, tag: name.slice(repository.length + 1), digest: digestIn(repository) }
    })
  }
  const repository = repositoryOf(image.digests[0] ?? NONE)
  return [{ image, repository, tag: NONE, digest: digestIn(repository) }]
}
