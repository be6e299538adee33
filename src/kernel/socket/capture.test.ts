// What can be asked of libpcap without a packet; captures need root and are native tests.
import test from 'ava'
import { AbsentError } from '../../base/errors.ts'
import { openWitness } from './capture.ts'

test('a device that is not there is named, or else the library that is missing', t => {
  const error = t.throws(() => openWitness({
    device: 'tm-nosuch', filter: '', onFrame: () => {}, onError: () => {},
  }))
  if (error instanceof AbsentError) t.regex(error.message, /run `apt install libpcap0\.8`|requires root/)
  else t.regex(error?.message ?? '', /^device tm-nosuch not found .* devices: .*\blo\b/)
})
