// The first steps in the README, for their test in the lab and on the Vagrant machines.
import type { Page } from '../harness/pages.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

export const README_PAGE: Page = {
  path: 'README.md',
  retryMs: 2 * DEADLINE_MS,
  varying: [
    // The underlay interface.
    [/^\S+(?= +(?:In|Out) +IP )/g, 'DEVICE'],
    // These depend on the networks that the cluster has had before.
    [/(?<=\bvni )\d+/g, 'VNI'],
    [/\b10\.0\.\d+\./g, '10.0.1.'],
  ],
}
