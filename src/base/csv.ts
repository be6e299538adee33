// One record of CSV (RFC 4180), as in the values of Docker's --mount.

export const INVALID_CSV = 'invalid CSV; enclose a field that contains a comma or quote in double quotes, and double '
  + 'each quote inside it'

/** @returns null if the record is invalid */
export function csvFields(line: string): string[] | null {
  if (!/^(?:"(?:[^"]|"")*"|[^",]*)(?:,(?:"(?:[^"]|"")*"|[^",]*))*$/.test(line)) return null
  return [...line.matchAll(/(?:^|,)(?:"((?:[^"]|"")*)"|([^",]*))/g)]
    .map(([, quoted, plain = '']) => quoted?.replaceAll('""', '"') ?? plain)
}

export function csvRecord(fields: readonly string[]): string {
  return fields.map(field => /[",]/.test(field) ? `"${field.replaceAll('"', '""')}"` : field).join(',')
}
