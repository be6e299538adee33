// The details of packet records: what this node needs to read its own, and their schema in calls between nodes.
import { z } from 'zod'
import { familyOf, isIp } from '../../../base/ip.ts'
import { SCHEDULERS } from '../../../path/fib/rows.ts'
import type { DetailContext } from '../../../path/trace/details-reader.ts'
import type { Needs } from '../../network/parts.ts'

const ip = z.string().refine(isIp)
const count = z.int().min(0)

/** Release 0.3.0 sends none. Details that this release cannot parse are omitted, and their record is kept. */
export const detailsShape = z.object({
  outer: z.object({ from: ip, to: ip, fromPort: count, toPort: count, isEncrypted: z.boolean() }).optional(),
  balancer: z.object({
    mark: count,
    service: z.string(),
    choice: z.object({ scheduler: z.enum(SCHEDULERS), turn: count, turns: count, first: count, backends: z.array(ip) })
      .optional(),
  }).optional(),
}).optional().catch(undefined)

export function detailContextOf({ config, plane }: Needs<'config' | 'plane'>): DetailContext {
  return {
    socketsOf: family => {
      const { sockets } = plane.tunnel
      const own = [sockets, sockets.second].find(one => one !== undefined && familyOf(one.address) === family)
      return own
        && { address: own.address, port: config.underlay.port, sourcePorts: own.ports, bulkPorts: own.bulk?.ports }
    },
    serviceOf: rowMark => {
      const found = plane.balancing.all.find(({ row }) => row.mark === rowMark)
      return found && { mark: found.mark, service: found.service.name }
    },
  }
}
