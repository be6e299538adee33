// Times in the logs of tasks: UTC with nine decimals, so that they compare as strings.

/** @param time RFC 3339, or milliseconds since 1970 */
export function logTime(time: string | number): string {
  const iso = new Date(time).toISOString()
  const decimals = /\.(\d{1,9})/.exec(typeof time === 'string' ? time : iso)?.[1] ?? ''
  return `${iso.slice(0, 19)}.${decimals.padEnd(9, '0')}Z`
}
