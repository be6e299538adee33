// The exports of segments.ts and encapsulate.ts under their previous path.
export { tunnelAlone } from '../encapsulate.ts'
export { largestSegment } from './segments.ts'
