// The modules of src/base/requirements.ts that a lab cannot hide, and what must happen without each.
import { type Absent, EGRESS } from '../daemon/features.ts'

export const REAL_MODULES = {
  nat: { named: /lacks one of the modules nft_ct, nft_nat/, refused: ['container port', 'host access'],
    stopped: [...EGRESS, 'bridge network'] },
  veth: { named: /lacks the module veth/, refused: ['container port'], stopped: [...EGRESS, 'bridge network'] },
  conntrack: { named: /lacks the module nf_conntrack_netlink/ },
  redirect: { named: /lacks one of the modules sch_ingress, cls_u32, act_mirred/ },
} as const satisfies Record<string, Absent>
