// User-visible limits: node.
import { UNKNOWN_GRACE_MS } from '../../../src/daemon/runtime/tasks/remnants.ts'
import { parsePrefix } from '../../../src/base/ip.ts'
import { name } from '../../../src/base/schemas.ts'
import { RESTART_EXTRA_MS, STOP_MS_MAX, STOP_TIMEOUT_MS } from '../../../src/api/server/serve.ts'
import { SOCKET_PATH_OCTETS_MAX } from '../../../src/api/http/listener.ts'
import { START_PROCESSOR_MS_MAX, START_SILENCE_MS } from '../../../src/api/server/service-life.ts'
import { DELAY_FACTOR, HALF_LIFE_MS, STARTUP_FACTOR, WATCHDOG_MS_MAX } from '../../../src/api/server/watchdog-timeout.ts'
import { capacityOf, POOL_PREFIX_MAX, POOL_PREFIX_MIN, POOL_TAKEN_MAX, REST_MS } from '../../../src/cluster/networks/ipam.ts'
import { FIRST_SUBNET, INGRESS_SUBNET, LAST_SUBNET, VNI_INGRESS, VNI_MAX } from '../../../src/cluster/networks/subnets.ts'
import { VTEPS_MAX } from '../../../src/daemon/network/underlay/vteps.ts'
import { CANDIDATES } from '../../../src/daemon/network/networks/gateway-subnet.ts'
import { ROUTES_LISTED_MAX } from '../../../src/daemon/network/networks/route-subnets.ts'
import { UNIT_WAIT_MS } from '../../../src/daemon/runtime/tasks/tasks-unit.ts'
import { EXPOSURES_MAX } from '../../../src/daemon/network/exposure/conflicts.ts'
import { WAITING_MAX } from '../../../src/daemon/common/exclusive.ts'
import { EGRESS_MTU_MAX, MTU_MIN_OCTETS } from '../../../src/daemon/network/endpoints/mtu.ts'
import { BACKUP_BYTES_MAX } from '../../../src/daemon/orchestrator/backup/unpack.ts'
import { STATE_OCTETS_MAX } from '../../../src/daemon/store/state-file.ts'
import { DISK_LIMIT_SECONDS } from '../../../src/daemon/store/disk-watch.ts'
import { RESERVE_BYTES, RESERVE_PART_BYTES } from '../../../src/daemon/store/reserve.ts'
import { ROOM_MIN_OCTETS } from '../../../src/daemon/store/store-keeper.ts'
import { TASKS_MAX } from '../../../src/daemon/runtime/tasks/plan.ts'
import { CHECKED_MAX } from '../../../src/daemon/diagnostics/firewall/needs.ts'
import { NFT_LIST_OCTETS_MAX, NFT_TIMEOUT_MS } from '../../../src/kernel/firewall/nft.ts'
import { MEMBERS_MAX, NETWORKS_MAX, PORTS_MAX } from '../../../src/path/fib/image.ts'
import { bytes, count, duration, ERROR, type Limit, longest, unitSetting } from './limit.ts'

export const HOST_LIMITS: readonly Limit[] = [
  ['Networks', count(NETWORKS_MAX), ERROR],
  ['Exposed networks', count(EXPOSURES_MAX), ERROR],
  ['Endpoints', count(PORTS_MAX), ERROR],
  ['Tasks, including exited ones', count(TASKS_MAX), ERROR],
  ['Static VTEPs', count(VTEPS_MAX), ERROR],
  ['VTEPs multiplied by their networks', count(MEMBERS_MAX), 'Error; add VTEPs to single networks.'],
  ['Name of a network or task', `${longest(name)} characters`, ERROR],
  ['VNI', `1 to ${count(VNI_MAX)}, except ${VNI_INGRESS}`, ERROR],
  ['MTU of a network', `${bytes(MTU_MIN_OCTETS)} to the underlay's MTU minus the encapsulation`,
    'Error; a larger `com.docker.network.driver.mtu` is lowered, with a warning.'],
  ['Subnet size', `/${POOL_PREFIX_MIN} to /${POOL_PREFIX_MAX}`, ERROR],
  ['Automatically chosen subnets', `${FIRST_SUBNET} to ${LAST_SUBNET}`,
    'Error; specify `--subnet`.'],
  ['Addresses in use in a network', count(POOL_TAKEN_MAX), ERROR],
  ['Nodes, services with published ports and their tasks, in the default `ingress` subnet',
    count(capacityOf(parsePrefix(INGRESS_SUBNET))),
    'Tasks wait, and new nodes serve no port; [enlarge it](../how-to/publish-ports.md#enlarge-the-ingress-network).'],
  ['Address reuse delay (`addresses.restSeconds`)', duration(REST_MS),
    'Until it expires, a released address is allocated only on request (`ip=`).'],
  ['Automatically chosen egress subnets', `${count(CANDIDATES.length)}, from ${CANDIDATES[0]} to ${CANDIDATES.at(-1)}`,
    'Tasks have no egress; set `egress.subnet`.'],
  ['MTU of the egress interface (`egress.mtu`)', `${bytes(MTU_MIN_OCTETS)} to ${bytes(EGRESS_MTU_MAX)}`, ERROR],
  ["Host routes in the range of a new network's subnet", count(ROUTES_LISTED_MAX),
    'Each further IPv4 route takes the whole /24 that it touches.'],
  ['Time for an nftables change', duration(NFT_TIMEOUT_MS), 'Tasks have no egress until a retry succeeds.'],
  ["Size of other firewalls' rules", bytes(NFT_LIST_OCTETS_MAX), 'The daemon does not check them, and logs this.'],
  ['Published ports, and nodes, checked against the host firewall', count(CHECKED_MAX),
    'A blocked one beyond these is not reported.'],
  ['Queued commands', count(WAITING_MAX), 'Error; try again.'],
  ['Local state', bytes(STATE_OCTETS_MAX), 'New tasks and networks are refused.'],
  ['Backup, uncompressed', bytes(BACKUP_BYTES_MAX), '`restore` refuses it.'],
  ['Free disk space in `paths.state` for cluster changes', `at least ${bytes(ROOM_MIN_OCTETS)}`,
    'Error. On a full disk, forwarding, running tasks and removals continue.'],
  ['Space that a manager reserves for removals on a full disk, in the file `reserve`',
    `${bytes(RESERVE_BYTES)}, spent in parts of ${bytes(RESERVE_PART_BYTES)}`,
    'A removal takes effect on that node, but reports that it is not saved.'],
  ['One disk sync, or failures to save the cluster state',
    `${duration(1000 * DISK_LIMIT_SECONDS)}, times \`timers.failureDetectionMultiplier\``,
    'The node [counts as down](../explanation/guarantees.md#a-disk-that-stops-working) until its disk works.'],
  ['Path of the API socket', bytes(SOCKET_PATH_OCTETS_MAX), 'The daemon does not start.'],
  ['Time for the daemon to stop',
    `${duration(STOP_TIMEOUT_MS)}; ${duration(STOP_TIMEOUT_MS + RESTART_EXTRA_MS)} for a planned restart`,
    `It exits with code 1. Each disk sync restarts that time, up to ${duration(STOP_MS_MAX)} in all.`],
  ['Handover after an internal error', `${duration(STOP_TIMEOUT_MS)}, at most \`timers.restartSeconds\``,
    'The daemon exits without cleanup.'],
  ['Unresponsive daemon under systemd',
    `${unitSetting('tapmesh', 'WatchdogSec')} s, up to ${duration(WATCHDOG_MS_MAX)} on a slow host`,
    'systemd restarts it; tasks keep running.'],
  ['Watchdog timeout on a slow host',
    `at least ${STARTUP_FACTOR} times the startup time, and ${DELAY_FACTOR} times the delay of a keep-alive`,
    `The increase has a half-life of ${duration(HALF_LIFE_MS)}, down to ${STARTUP_FACTOR} times the CPU time of the startup.`],
  ['Daemon startup under systemd',
    `${duration(START_SILENCE_MS)} without progress, or ${duration(START_PROCESSOR_MS_MAX)} of CPU time`,
    'systemd restarts it.'],
  ['Daemon starts after failures under systemd',
    `${unitSetting('tapmesh', 'StartLimitBurst')} in ${unitSetting('tapmesh', 'StartLimitIntervalSec')} s`,
    'The unit fails; run `systemctl reset-failed tapmesh`.'],
  ['Grace period of a service task whose record and stop settings were lost', `${UNKNOWN_GRACE_MS / 1000} s`,
    'It gets SIGKILL.'],
  ['Time for leftover processes at shutdown, after all tasks have stopped',
    `${unitSetting('tapmesh-tasks', 'TimeoutStopSec')} s`, 'systemd sends SIGKILL.'],
  ['Wait of `run` for `tapmesh-tasks.service` to start', duration(UNIT_WAIT_MS), 'The command fails.'],
]
