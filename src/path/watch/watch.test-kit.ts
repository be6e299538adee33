// Starts watching flows on a plane, for tests.
import { adoptWatch, type Plane } from '../plane.ts'
import { makeReportMemory } from '../policy/report-ring.ts'
import { type FlowReport, takeFlowReports } from './reports.ts'

/** Returns a function that takes the reports. */
export function watch(plane: Plane, listeners: readonly number[] = [], session = 1): () => FlowReport[] {
  const reports = makeReportMemory()
  adoptWatch(plane, { session, reports, listeners: new Set(listeners), lost: new Int32Array(new SharedArrayBuffer(4)) })
  return () => takeFlowReports(reports, plane.clock.nowMs())
}
