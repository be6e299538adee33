// The seccomp filters that crun has compiled. Compiling takes a fifth of the CPU time of a start, and crun keeps that
// memory for as long as the container runs, so later containers get the result of an earlier one.
//
// config.json always has the rules too. If crun does not know the annotation (before 0.18), or no result was kept, it
// compiles them. The results come from this host's crun and stay in memory, so they are for its architecture.
import { readFileSync, statSync } from 'node:fs'

/** Each set of capabilities may have its own filter. The oldest is dropped. */
export const FILTERS_MAX = 16
/** See crun(1). */
const ANNOTATION = 'run.oci.seccomp_bpf_data'

/** struct sock_filter and its codes, from linux/filter.h and linux/bpf_common.h. */
const INSTRUCTION_BYTES = 8
const CLASS_MASK = 0x07
const BPF_JMP = 0x05
const BPF_RET = 0x06

type Config = Readonly<{ linux?: { seccomp?: unknown } }>

export class CompiledFilters {
  /** In base64, by the rules and the program that compiled them. */
  readonly #programs = new Map<string, string>()

  /**
   * @param config the value of config.json
   * @param crun the path of the program
   * @returns `config` with its compiled filter, if there is one. Once crun has set the container up, call `keep` with
   *   the container's directory under crun's --root.
   */
  apply(config: Config, crun: string): { config: object; keep?: (stateDirectory: string) => void } {
    const rules = config.linux?.seccomp
    if (rules === undefined) return { config }
    const { ctimeMs, ino } = statSync(crun)
    const key = JSON.stringify([crun, ino, ctimeMs, rules])
    const program = this.#programs.get(key)
    if (program !== undefined) return { config: { ...config, annotations: { [ANNOTATION]: program } } }
    return { config, keep: stateDirectory => this.#keep(key, `${stateDirectory}/seccomp.bpf`) }
  }

  #keep(key: string, path: string): void {
    let program: Buffer
    try {
      program = readFileSync(path)
    } catch {
      // The container has already exited, and crun has deleted its state.
      return
    }
    if (!isComplete(program)) return
    this.#programs.set(key, program.toString('base64'))
    if (this.#programs.size > FILTERS_MAX) this.#programs.delete(this.#programs.keys().next().value!)
  }
}

/** A full disk can truncate the file. The kernel would refuse that program, and so every later container. */
function isComplete(program: Buffer): boolean {
  const count = program.length / INSTRUCTION_BYTES
  if (count === 0 || !Number.isInteger(count)) return false
  for (let index = 0; index < count; index++) {
    const offset = index * INSTRUCTION_BYTES
    const code = program.readUInt16LE(offset)
    let skipped = 0
    if (code === BPF_JMP) skipped = program.readUInt32LE(offset + 4)
    else if ((code & CLASS_MASK) === BPF_JMP) skipped = Math.max(program[offset + 2]!, program[offset + 3]!)
    if ((code & CLASS_MASK) !== BPF_RET && index + 1 + skipped >= count) return false
  }
  return true
}
