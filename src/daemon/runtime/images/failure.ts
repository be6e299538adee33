// Translates podman's many errors for a missing image into Docker's wording.
import { NotFoundError } from '../../../base/errors.ts'
import { familiarName, hasRegistry } from '../../../cluster/services/spec/image-names.ts'

/** A task cannot start because its image is missing. A later attempt may succeed. */
export class ImageError extends NotFoundError {}

/**
 * @param name as the user wrote it
 * @param output what podman printed when the pull failed
 */
export function noSuchImage(name: string, output: string): ImageError {
  const reason = pullFailure(name, output)
  return new ImageError(`No such image: ${name}${reason === '' ? '' : ` (${reason})`}`, { image: name })
}

const REASON_LENGTH_MAX = 300
/** The query of a token request contains the login's user name, and that of a layer may contain a signature. */
const URL_QUERY = /(https?:\/\/[^\s"?]{1,2048})\?[^\s"]*/g

/**
 * The reason for a failed pull; "" if the registry responded that the image does not exist.
 * @param isLoaded this node has the image, so advice on loading it would mislead
 */
export function pullFailure(name: string, output: string, isLoaded = false): string {
  const lines = output.split('\n').map(line => line.trim()).filter(line => /^(?:Error:|\*)/.test(line))
  const text = (lines.at(-1) ?? output.trim().split('\n').at(-1) ?? '').replace(/^(?:Error:|\*)\s*/, '')
  if (/unauthorized|authentication required|denied/i.test(text)) {
    const tried = [...output.matchAll(/^Trying to pull (\S+)/gm)].at(-1)?.[1] ?? name
    const shown = hasRegistry(tried) ? tried.split('/')[0] : 'REGISTRY'
    return `pull access denied; run \`tapmesh login ${shown}\` on this node or on a manager`
  }
  if (/processing tar file.*operation not permitted/i.test(text)) {
    return 'the image contains device files, which the tapmesh systemd unit is not permitted to create; '
      + 'see docs/how-to/install.md'
  }
  if (/no space left on device/i.test(text)) return 'no space left on device'
  if (/manifest unknown|name unknown|repository name not known|: not found/i.test(text)) return ''
  // scripts/lab sets this, because its nodes have no route to the internet.
  const hint = isLoaded ? undefined : process.env['TAPMESH_PULL_HINT']
  const unreachable = /registry \S+ is blocked|dial tcp.*/.exec(text)?.[0]
  if (hint && unreachable) {
    return `${hint.replace('IMAGE', familiarName(name))}; ${unreachable.slice(0, REASON_LENGTH_MAX)}`
  }
  // "initializing source docker://…: pinging container registry …: Get "…": dial tcp …: connection refused"
  return text.replace(/^(?:initializing source|copying system image from manifest list|reading manifest) [^ ]+: /, '')
    .replaceAll(URL_QUERY, '$1').slice(0, REASON_LENGTH_MAX)
}
