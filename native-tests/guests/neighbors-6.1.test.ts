// Programs that share the host, on Debian 12's kernel. It lacks force_forwarding, so tapmesh enables IPv6 forwarding
// on all interfaces.
import { runInGuests } from './in-guest.ts'

runInGuests('6.1', ['neighbors/podman', 'neighbors/wg-quick', 'neighbors/removal'], 'NEIGHBORS=short')
