// podman's errors for a missing image, and the messages that users get.
import test from 'ava'
import { noSuchImage } from './failure.ts'

const rows: [what: string, name: string, output: string, says: string][] = [
  ['a registry has none', 'app:1', 'Trying to pull registry:5000/app:1...\nError: initializing source docker://registry:5000/app:1: '
    + 'reading manifest 1 in registry:5000/app: manifest unknown: manifest unknown', 'No such image: app:1'],
  ['a password is missing', 'registry:5000/app:1', 'Error: initializing source docker://registry:5000/app:1: reading manifest 1 in '
    + 'registry:5000/app: unauthorized: authentication required',
  'No such image: registry:5000/app:1 (pull access denied; run `tapmesh login registry:5000` on this node or on a '
    + 'manager)'],
  ['a full disk', 'app:1', 'Copying blob sha256:12\nError: writing blob: adding layer with blob "sha256:12": Error processing tar '
    + 'file(exit status 1): write /ballast: no space left on device', 'No such image: app:1 (no space left on device)'],
  ['device files in it', 'app:1', 'Error: writing blob: adding layer with blob "sha256:12": Error processing tar '
    + 'file(exit status 1): operation not permitted', 'No such image: app:1 (the image contains device files, '
    + 'which the tapmesh systemd unit is not permitted to create; see docs/how-to/install.md)'],
  ['nobody listens', 'registry:1/app:1', 'Error: initializing source docker://registry:1/app:1: pinging container registry registry:1: '
    + 'Get "https://registry:1/v2/": dial tcp 192.0.2.1:1: connect: connection refused',
  'No such image: registry:1/app:1 (pinging container registry registry:1: Get "https://registry:1/v2/": dial tcp 192.0.2.1:1: '
    + 'connect: connection refused)'],
  ['a URL has a user name in its query', 'r.test/app', 'Error: Get "https://r.test/token?account=alice": EOF',
    'No such image: r.test/app (Get "https://r.test/token": EOF)'],
  ['a short name needs a login', 'app:1', 'Trying to pull docker.io/library/app:1...\nError: requested access is denied',
    'No such image: app:1 (pull access denied; run `tapmesh login docker.io` on this node or on a manager)'],
  ['it was ended', 'app:1', 'no response for 30 seconds', 'No such image: app:1 (no response for 30 seconds)'],
]
for (const [what, name, output, says] of rows) {
  test(`no image: ${what}`, t => t.is(noSuchImage(name, output).message, says))
}
