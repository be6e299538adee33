// The lines of the fstab(5) files that a task's shim mounts.

export function bindLine(source: string, target: string, options: readonly string[] = []): string {
  return `${escaped(source)} ${escaped(target)} none ${['bind', ...options].join(',')} 0 0`
}

function escaped(path: string): string {
  return path.replace(/[ \t\n\\]/g, sign => `\\${sign.charCodeAt(0).toString(8).padStart(3, '0')}`)
}
