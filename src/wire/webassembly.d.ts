// The part of WebAssembly that this project uses; the Node typings leave it to the browser's.
declare namespace WebAssembly {
  function validate(octets: Uint8Array): boolean
  class Memory {
    constructor(descriptor: { initial: number; maximum: number })
    readonly buffer: ArrayBuffer
  }
  class Module {
    constructor(octets: Uint8Array<ArrayBuffer>)
  }
  class Instance {
    constructor(module: Module, imports: Record<string, Record<string, Memory>>)
    readonly exports: Record<string, unknown>
  }
}
