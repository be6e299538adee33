// The required programs and kernel modules that this host lacks. The optional ones are notes: doctor.ts.
import { absences } from '../absences.ts'
import { type Check, described, findingsOf } from '../check.ts'

const NAME = 'requirements'

export const requirements: Check = {
  ...described(NAME),
  run: async parts => {
    const required = absences(parts.modules.missing).filter(({ isRequired }) => isRequired)
    return findingsOf(NAME, parts, required.map(({ fix, text }) => ({ text, mend: fix })))
  },
}
