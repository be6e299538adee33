// --with-registry-auth: makes sure that the nodes of a service can get this manager's login for its image.
import { NotFoundError } from '../../../base/errors.ts'
import type { Client } from '../../client.ts'
import { complain } from '../failure.ts'

export const REGISTRY_AUTH_HELP = "share this manager's registry login with the nodes that run the image"

/** Call it before the service is created or changed: its tasks start to pull at once. */
export async function shareRegistryAuth(client: Client, images: readonly (string | undefined)[]): Promise<void> {
  for (const image of new Set(images)) {
    if (image === undefined) {
      complain('ignored: --with-registry-auth: a service has no image')
      continue
    }
    try {
      const { registry } = await client.shareLogin(image)
      if (registry === null) complain(`ignored: --with-registry-auth: no login for ${image}; run \`tapmesh login\``)
    } catch (error) {
      if (!(error instanceof NotFoundError)) throw error
      complain('ignored: --with-registry-auth: the daemon is too old; run `tapmesh login` on each node')
      return
    }
  }
}
