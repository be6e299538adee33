// Runs the linter's import rules on a temporary tree.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { read, ROOT } from './files.ts'

export type File = readonly [path: string, text: string]
export type Finding = Readonly<{ path: string; line: number; message: string }>
type Diagnostic = { code?: string; filename: string; message: string; help?: string;
  labels: { span: { line: number } }[] }

const CONFIGURATION = ['package.json', 'oxlint.config.ts', 'scripts/conventions/layers.ts',
  'scripts/conventions/files.ts']
const IMPORT_RULES = /no-cycle|no-restricted-imports|no-require-imports/

/** Includes syntax errors, which would hide the other findings of a file. */
export function lintImports(files: readonly File[]): Finding[] {
  const tree = mkdtempSync(join(tmpdir(), 'tapmesh-lint-'))
  try {
    for (const [path, text] of [...files, ...CONFIGURATION.map((path): File => [path, read(path)])]) {
      mkdirSync(dirname(join(tree, path)), { recursive: true })
      writeFileSync(join(tree, path), text)
    }
    const args = [join(ROOT, 'node_modules/.bin/oxlint'), '--format', 'json', '--allow', 'correctness']
    const { stdout } = spawnSync(process.execPath, args, { cwd: tree, encoding: 'utf8', maxBuffer: Infinity })
    return (JSON.parse(stdout).diagnostics as Diagnostic[])
      .filter(({ code }) => code === undefined || IMPORT_RULES.test(code))
      .map(({ filename, help, labels, message }) => ({ path: filename, line: labels[0]!.span.line,
        message: `${message} ${help}` })
      )
  } finally {
    rmSync(tree, { recursive: true })
  }
}

/**
 * Repeats, as plain declarations, the imports that oxlint overlooks: `import()` in a cycle or in a type, and
 * `import { type A }`, which loads its file.
 */
export function withPlainImports([path, text]: File): File {
  const calls = [...text.matchAll(/\bimport\(\s*('[^']+')/g)].map(([, name], n) =>
    `import type * as _${n} from ${name}`
  )
  const loads = [...text.matchAll(/^(?:import|export) \{\s*type [^}]*\}\s+from ('[^']+')/gm)].map(([, name]) =>
    `import ${name}`
  )
  return [path, [text, ...calls, ...loads].join('\n')]
}
