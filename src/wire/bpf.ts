// An interpreter for classic BPF, the machine that runs compiled pcap-filter(7) expressions. Here it runs on recorded
// frames, of which only the start is kept. McCanne and Jacobson, "The BSD Packet Filter", 1993, section 3.

/** One instruction, as "tcpdump -ddd" prints them. */
export type BpfInstruction = readonly [code: number, ifTrue: number, ifFalse: number, value: number]

/** BPF_MAXINSNS of the kernel. */
export const BPF_PROGRAM_MAX = 4096
/** Words of its memory: BPF_MEMWORDS. */
const MEMORY_WORDS = 16

// Classes, in the lower three bits of a code.
const LD = 0
const LDX = 1
const ST = 2
const STX = 3
const ALU = 4
const JMP = 5
const RET = 6
const MISC = 7

// For loads: the size and the mode.
const SIZE = 0x18
const HALF = 0x08
const OCTET = 0x10
const MODE = 0xe0
const ABSOLUTE = 0x20
const INDIRECT = 0x40
const MEMORY = 0x60
const LENGTH = 0x80
const IP_HEADER = 0xa0

// For arithmetic and jumps: the operation, and whether its operand is X or the value.
const OPERATION = 0xf0
const WITH_X = 0x08
const DIVIDE = 0x30
const MODULO = 0x90
const LAST_OPERATION = 0xa0
const JUMP_ALWAYS = 0x00
const LAST_JUMP = 0x40
const RETURN_A = 0x10
const X_TO_A = 0x80

const memory = new Uint32Array(MEMORY_WORDS)

/** Why `program` cannot be run, or null if every path through it ends and it stays within its memory. */
export function bpfFault(program: readonly BpfInstruction[]): string | null {
  if (program.length === 0 || program.length > BPF_PROGRAM_MAX) return `must have 1 to ${BPF_PROGRAM_MAX} instructions`
  for (const [at, [code, ifTrue, ifFalse, value]] of program.entries()) {
    const left = program.length - at - 1
    const kind = code & 7
    const isConstant = kind === ALU && (code & WITH_X) === 0
    if (kind === JMP) {
      if ((code & OPERATION) > LAST_JUMP) return `has an unknown jump at instruction ${at}`
      const farthest = (code & OPERATION) === JUMP_ALWAYS ? value : Math.max(ifTrue, ifFalse)
      if (farthest >= left) return `jumps backward or out of bounds at instruction ${at}`
    } else if (isConstant && value === 0 && ((code & OPERATION) === DIVIDE || (code & OPERATION) === MODULO)) {
      return `divides by zero at instruction ${at}`
    } else if (kind === ALU && (code & OPERATION) > LAST_OPERATION) {
      return `has an unknown ALU operation at instruction ${at}`
    } else if (((kind <= LDX && (code & MODE) === MEMORY) || kind === ST || kind === STX) && value >= MEMORY_WORDS) {
      return `accesses invalid scratch memory at instruction ${at}`
    }
  }
  return (program.at(-1)![0] & 7) === RET ? null : 'does not end with a return instruction'
}

/**
 * Returns how many bytes of the packet the program accepts, or 0 for none. A read beyond the end of `packet` gives 0,
 * as in libpcap.
 * @param program one without a bpfFault()
 * @param lengthOctets the length of the whole packet, of which `packet` may be only the start
 */
export function runBpf(program: readonly BpfInstruction[], packet: DataView, lengthOctets: number): number {
  let a = 0
  let x = 0
  memory.fill(0)
  for (let at = 0; at < program.length; at++) {
    const [code, ifTrue, ifFalse, value] = program[at]!
    switch (code & 7) {
      case LD:
      case LDX: {
        const loaded = load(code, value, x, packet, lengthOctets)
        if (loaded < 0) return 0
        if ((code & 7) === LD) a = loaded
        else x = loaded
        break
      }
      case ST: memory[value] = a; break
      case STX: memory[value] = x; break
      case ALU: {
        const other = (code & WITH_X) === 0 ? value : x
        if (other === 0 && ((code & OPERATION) === DIVIDE || (code & OPERATION) === MODULO)) return 0
        a = calculate(code & OPERATION, a, other)
        break
      }
      case JMP:
        if ((code & OPERATION) === JUMP_ALWAYS) at += value
        else at += holds(code & OPERATION, a, (code & WITH_X) === 0 ? value : x) ? ifTrue : ifFalse
        break
      case RET: return (code & 0x18) === RETURN_A ? a : value
      case MISC:
        if ((code & 0xf8) === X_TO_A) a = x
        else x = a
    }
  }
  return 0
}

/** Returns -1 for a read beyond the end. */
function load(code: number, value: number, x: number, packet: DataView, lengthOctets: number): number {
  const mode = code & MODE
  if (mode === MEMORY) return memory[value]!
  if (mode === LENGTH) return lengthOctets
  if (mode === IP_HEADER) return value < packet.byteLength ? (packet.getUint8(value) & 0x0f) * 4 : -1
  if (mode !== ABSOLUTE && mode !== INDIRECT) return value
  const at = mode === INDIRECT ? x + value : value
  const size = code & SIZE
  if (at + (size === OCTET ? 1 : size === HALF ? 2 : 4) > packet.byteLength) return -1
  return size === OCTET ? packet.getUint8(at) : size === HALF ? packet.getUint16(at) : packet.getUint32(at)
}

function calculate(operation: number, a: number, other: number): number {
  switch (operation) {
    case 0x00: return (a + other) >>> 0
    case 0x10: return (a - other) >>> 0
    case 0x20: return Math.imul(a, other) >>> 0
    case DIVIDE: return Math.floor(a / other)
    case 0x40: return (a | other) >>> 0
    case 0x50: return (a & other) >>> 0
    case 0x60: return other < 32 ? (a << other) >>> 0 : 0
    case 0x70: return other < 32 ? a >>> other : 0
    case 0x80: return -a >>> 0
    case MODULO: return a % other
    default: return (a ^ other) >>> 0
  }
}

function holds(jump: number, a: number, other: number): boolean {
  switch (jump) {
    case 0x10: return a === other
    case 0x20: return a > other
    case 0x30: return a >= other
    default: return (a & other) !== 0
  }
}
