// The default of plane.realtimePercent. It is not in the schema's file, because forwarding resumes before that is loaded.

export const REALTIME_PERCENT = 50

export function defaultRealtimePercent(nice: number): number {
  return nice < 0 ? REALTIME_PERCENT : 0
}
