// dprint's TypeScript formatter, configured for the style of docs/STYLE.md.
import { readFileSync } from 'node:fs'
import { createFromBuffer } from '@dprint/formatter'
import { getPath } from '@dprint/typescript'

const LAYOUT = { lineWidth: 120, indentWidth: 2 }
const TYPESCRIPT = {
  'semicolons': 'asi',
  'quoteStyle': 'preferSingle',
  'jsx.quoteStyle': 'preferDouble',
  'arrowFunction.useParentheses': 'preferNone',
  // A long list wraps like text. An object gets one property per line only if its first property starts a line.
  'preferHanging': true,
  'arguments.preferHanging': 'always',
  'arrayExpression.preferHanging': 'always',
  'parameters.preferHanging': 'always',
  'tupleType.preferHanging': 'always',
  'typeParameters.preferHanging': 'always',
  'arguments.linePerArgument': false,
  'arrayExpression.linePerElement': false,
  'parameters.linePerParameter': false,
  'conditionalExpression.linePerExpression': false,
  'useBraces': 'maintain',
  'bracePosition': 'sameLine',
  // Template literals hold scripts and expected output, whose white space matters.
  'taggedTemplate.formatEmbedded': false,
  // The order of imports decides the order of their side effects.
  'module.sortImportDeclarations': 'maintain',
  'module.sortExportDeclarations': 'maintain',
  'importDeclaration.sortNamedImports': 'maintain',
  'exportDeclaration.sortNamedExports': 'maintain',
}

/** Returns a function that formats the text of a file, and throws on a syntax error. */
export function makeFormatter(): (filePath: string, fileText: string) => string {
  const formatter = createFromBuffer(readFileSync(getPath()))
  formatter.setConfig(LAYOUT, TYPESCRIPT)
  const [problem] = formatter.getConfigDiagnostics()
  if (problem) throw new Error(`scripts/format.d/style.ts: ${problem.propertyName}: ${problem.message}`)
  return (filePath, fileText) => formatter.formatText({ filePath, fileText })
}
