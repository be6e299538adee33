// The house rules that a machine can check, held against the tree. Planted faults show what they
// catch and what they leave alone.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import test from 'ava'
import { garbageFaults, isHot, type Source } from './allocations.test-kit.ts'
import { filesIn, isTest, read } from './files.ts'

const SRC = fileURLToPath(new URL('../../src', import.meta.url))

// ---- the tree ----

function sources(folder = ''): Source[] {
  return readdirSync(posix.join(SRC, folder), { withFileTypes: true }).flatMap(entry => {
    const path = posix.join(folder, entry.name)
    if (entry.isDirectory()) return sources(path)
    return /\.tsx?$/.test(path) ? [{ path, text: readFileSync(posix.join(SRC, path), 'utf8') }] : []
  })
}

const tree = sources()

test('the tree: hot files make no garbage', t => t.deepEqual(tree.flatMap(garbageFaults), []))

test('the tree: only store/replica/ judges whether the tables can be trusted', t => {
  const evidence = /\b(?:hasStaleRows|wasAway|allEqualMs|sharedEqualMs|isRestored)\b|has-peers/
  const owners = /^(?:cluster\/tables|daemon\/store\/replica)\/|^daemon\/store\/restored\.ts$|\.test(?:-kit)?\.tsx?$/
  t.deepEqual(tree.filter(({ path, text }) => evidence.test(text) && !owners.test(path)).map(({ path }) => path), [])
})

test('the tree: only commands and the start and end of the daemon sync on their own thread', t => {
  const blocking =
    /\b(?:f(?:data)?syncSync|replaceFile|replaceWith|syncDirectory|DatabaseSync)\b|Sync\(.*flush: true/
  const users = tree.filter(({ path, text }) => !isTest(path) && !path.startsWith('api/cli/') && blocking.test(text))
  t.deepEqual(users.map(({ path }) => path).sort(), [
    'base/atomic-files.ts',
    'daemon/orchestrator/backup/restore.ts',
    'daemon/orchestrator/backup/unpack.ts',
    'daemon/store/restored.ts',
    'daemon/store/sqlite.ts',
    'daemon/store/state-file.ts',
    'daemon/store/votes.ts',
  ], 'use base/durable-files.ts in a job of state.disk')
})

test('every file that the pages of docs/explanation/ name is there', t => {
  const page = filesIn(posix.join(SRC, '../docs/explanation')).map(read).join('\n')
  const there = readdirSync(SRC, { recursive: true, encoding: 'utf8' }).map(path => `/src/${path}`)
  const named = [...page.matchAll(/(?<![\w./-])[\w/.-]+\.(?:ts|sh)\b/g)].map(([path]) => path)
  t.true(named.length > 0)
  t.deepEqual(named.filter(path => !/[A-Z]/.test(path)
    && !existsSync(posix.join(SRC, '..', path))
    && !there.some(one => one.endsWith(`/${path}`))), [])
})

test('the tree has been found', t => {
  t.true(tree.some(({ path }) => path === 'daemon/daemon.ts'))
  t.true(tree.some(({ text, path }) => isHot(text) && path.startsWith('wire/')))
})

test('every golden frame is named in a test of its own, besides the fuzzing', t => {
  const tests = tree.filter(({ path }) => /^wire\/.*\.test\.ts$/.test(path))
  const words = tests.map(({ text }) => text).join('\n')
  const files = readdirSync(posix.join(SRC, 'wire/vectors'))
  const names = files.map(file => posix.basename(file, '.hex'))
  t.deepEqual(names.filter(name => !words.includes(`'${name}'`)), [])
})

// ---- planted faults, and what must not be taken for one ----

const HOT = '// hot: a snippet\n'
const garbages: [name: string, code: string, what: RegExp | undefined][] = [
  ['new', 'const a = new DataView(b)', /:2: new/],
  ['new in a throw', 'function f(): void {\n  throw new Error("a")\n}', /:3: new/],
  ['object, assigned', 'const a = { b: 1 }', /object/],
  ['object, empty', 'let a = {}', /object/],
  ['object, returned', 'function f() {\n  return { a: 1 }\n}', /:3: object/],
  ['object, argument', 'f({ a: 1 })', /object/],
  ['object, later argument', 'f(a, { a: 1 })', /object/],
  ['object, default', 'function f(a = {}) {}', /object/],
  ['object, either', 'const a = b ? { c: 1 } : 2', /object/],
  ['object, or', 'const a = b ? 2 : { c: 1 }', /object/],
  ['object, satisfying', 'const a = { b: 1 } as const satisfies { b: number }', /object/],
  ['array', 'const a = [1, 2]', /array/],
  ['array, empty and argument', 'f([])', /array/],
  ['array, returned', 'function f() {\n  return [a, b]\n}', /array/],
  ['array, pattern', 'const [a, b] = c', /array/],
  ['array, pattern after a block', '{\n}\n[a, b] = c', /array/],
  ['template', 'const a = `b`', /template/],
  ['template, with a value', 'log(`a ${b} c`)', /template/],
  ['spread, arguments', 'f(...a)', /spread/],
  ['rest', 'function f(...a: number[]) {}', /spread/],
  ['arrow', 'const f = (a: number) => a', /arrow/],
  ['arrow, argument', 'a.forEach(b => b)', /arrow/],
  ['closure', 'const f = function () {}', /closure/],
  ['closure, argument', 'f(function () {})', /closure/],
  ['closure, async', 'const f = async function () {}', /closure/],
  ['closure, named and inside', 'function f() {\n  function g() {}\n}', /:3: closure/],
  ['for of', 'function f(a: number[]) {\n  for (const b of a) c(b)\n}', /for…of/],
  ['for of, a pattern', 'for (const { b } of a) c(b)', /for…of/],
  ['for await', 'for await (const b of a) c(b)', /for…of/],
  ['regular expression', 'const a = /b/.test(c)', /regular/],
  ['constructor outside of a class', 'const a = b\nconstructor(c)\n{\n  f([])\n}', /array/],
  ['field, run later', 'class A {\n  b = (c: number) => [c]\n}', /:3: array/],
  ['field, body run later', 'class A {\n  b = f(() => {\n    return new B()\n  })\n}', /:4: new/],
  ['field, function run later', 'class A {\n  b = function () {\n    g(`c`)\n  }\n}', /:4: temp/],
  ['method after a field', 'class A {\n  #b = 1\n  c() {\n    return [1]\n  }\n}', /:5: array/],
  ['default after a field', 'class A {\n  b = 1\n  c(d = {}) {\n  }\n}', /:4: object/],
  ['getter after a field', 'class A {\n  b = f(1)\n  get c() {\n    return {}\n  }\n}', /:5: obj/],
  ['method after a constructor', 'class A {\n  constructor() {\n  }\n  b() {\n    return new C()\n'
    + '  }\n}', /:6: new/],
  ['assignment in a method', 'class A {\n  b() {\n    this.c = []\n  }\n}', /:4: array/],
  ['after a maker', 'function makeA() {\n  return []\n}\nconst a = []', /:5: array/],
  ['before a maker', 'const a = {}\nfunction makeA() {}', /:2: object/],
  ['in what only sounds like a maker', 'function maker() {\n  return []\n}', /array/],

  ['maker', 'export function makeRing(a = {}): { b: Uint8Array } {\n'
    + '  const b = [...c].map(d => ({ d }))\n  for (const e of b) f(`${e}`)\n'
    + '  return { b: new Uint8Array(1) }\n}', undefined],
  ['maker, method', 'class A {\n  makeB(): number[] {\n    return [1]\n  }\n}', undefined],
  ['maker, private', 'class A {\n  #makeB() {\n    return [1]\n  }\n}', undefined],
  ['constructor', 'class A {\n  constructor(a: number[]) {\n    this.#b = [...a]\n    if (a[0]) '
    + '{\n      throw new B(`c`, { a })\n    }\n  }\n}', undefined],
  ['fields', 'class A {\n  readonly b = new Int32Array(C)\n  #d: number[] = [\n    1,\n  ]\n'
    + '  static e = f({ g: 1 })\n    + h(`i`)\n  j = (k: number) => k\n}', undefined],
  ['type', 'type A = { b: [number, string]; c: () => `d${string}` }', undefined],
  ['type, exported over lines', 'export type A = Readonly<{\n  b: number[]\n}>', undefined],
  ['interface', 'export interface A {\n  b(c: { d: number }): [number]\n}', undefined],
  ['type in a signature', 'function f(a: { b: 1 }, c: [d: 1]): { e: 1 } {\n  return a.b\n}',
    undefined],
  ['type, cast', 'const a = b as unknown as [number, { c: 1 }]', undefined],
  ['type, of a function', 'function f(a: (b: number) => void): void {\n  a(1)\n}', undefined],
  ['imports', "import { a } from './a.ts'\nimport type { B } from './b.ts'", undefined],
  ['default and named import', "import a, { b } from './a.ts'", undefined],
  ['exports', 'const a = 1\nexport { a }', undefined],
  ['index', 'a[0] = b[c[1]]! + d()[2] + e?.[3]', undefined],
  ['index of what may be missing', 'plane.counters[COUNT]! += 1', undefined],
  ['bodies', 'if (a) {\n} else {\n}\nfor (;;) {\n}\nwhile (a) {\n}\ndo {\n} while (a)', undefined],
  ['try', 'try {\n  f()\n} catch {\n  g()\n} finally {\n  h()\n}', undefined],
  ['catch', 'try {\n} catch (error) {\n}', undefined],
  ['cases', 'switch (a) {\n  case 1: {\n    break\n  }\n  default: {\n    b()\n  }\n}', undefined],
  ['function', 'export function f(): void {\n}\nfunction g(): void {\n}', undefined],
  ['function after a constant', 'const a = 1\nfunction g(): void {\n}', undefined],
  ['class', 'export class A extends B.C {\n  d = 1\n  e(): void {\n  }\n}', undefined],
  ['object pattern', 'const { a, b } = c', undefined],
  ['comments', '// new {} [] `a` ...b => for (const c of d)\n/* [] */ /** new */', undefined],
  ['strings', "assert(a, 'new [] {} `` => ...')", undefined],
  ['division', 'const a = b / c / d', undefined],
  ['words that only contain one', 'renew(newest, offset.of, a.new)', undefined],
]
for (const [name, code, what] of garbages) {
  test(`hot: ${name}`, t => {
    const faults = garbageFaults({ path: 'path/a.ts', text: HOT + code })
    if (what === undefined) t.deepEqual(faults, [])
    else t.regex(faults.join('\n'), what)
  })
}

test('only hot files are held to it, and not their tests', t => {
  const text = 'const a = new A([{}])'
  t.deepEqual(garbageFaults({ path: 'path/a.ts', text }), [])
  t.deepEqual(garbageFaults({ path: 'path/a.test.ts', text: HOT + text }), [])
  t.is(garbageFaults({ path: 'path/a.ts', text: HOT + text }).length, 3)
})

test("the tree: only the transition function sets a task's stored state", t => {
  const setters = /\b(?:state: '(?:created|stopping|exited)'|complete: (?:true|false)|paused: undefined|isStopped: )/
  const local = tree.filter(({ path }) => path.startsWith('daemon/') && !isTest(path))
  // The second declares a field, and the third reports the end of an exec.
  t.deepEqual(local.filter(({ text }) => setters.test(text)).map(({ path }) => path).sort().reverse(),
    ['daemon/store/task-phase.ts', 'daemon/store/container-record.ts', 'daemon/runtime/tasks/exec.ts'])
})
