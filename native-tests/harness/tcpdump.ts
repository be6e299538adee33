// What passes a device: taken by tcpdump, taken apart by tshark, so neither is ours.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { exec } from '../../src/base/exec.ts'
import type { Lab } from './lab.ts'
import type { Running } from './running.ts'
import { DEADLINE_MS, until } from './wait.ts'

const FILE_HEADER_OCTETS = 24
const RECORD_HEADER_OCTETS = 16
const CAPTURED_OCTETS_AT = 8
/** On a device with offloads each frame takes 64 KiB of the buffer, so the default holds only 32. */
const BUFFER_KIB = 16_384
/** Options of tcpdump(8) with room for about 40,000 frames of an ordinary MTU. */
export const BULK: readonly string[] = ['-s', '1600', '-B', '65536']

/**
 * Start tcpdump on a device, and wait until it sees all that passes.
 * @param filter pcap-filter(7)
 * @param options of tcpdump(8)
 */
export async function tcpdump(lab: Lab, where: string, device: string, filter: string,
  ...options: string[]): Promise<Tcpdump> {
  const running = lab.start(where, 'tcpdump', '-i', device, '-n', '-U', '--immediate-mode',
    '-B', String(BUFFER_KIB), '-Z', 'root', '-w', '-', ...options, filter)
  await until(`tcpdump on ${device} of ${where}`, () => running.stderr.includes('listening on'))
  return new Tcpdump(running)
}

/**
 * Whether the tcpdump that `parent` (nsenter) has started is asleep in poll(2). It sleeps there only when it has
 * written every frame of its buffer, and the kernel wakes it while adding the next one. `wchan` names a function only
 * for a sleeping process, so this single read is proof. tcpdump's statistics are not: "received by filter" includes
 * frames that arrived before the filter was set and are never written.
 */
function isWaitingForFrames(parent: number | undefined): boolean {
  try {
    const pid = readFileSync(`/proc/${parent}/task/${parent}/children`, 'utf8').trim()
    return readFileSync(`/proc/${pid}/wchan`, 'utf8').includes('poll')
  } catch {
    return false
  }
}

export class Tcpdump {
  readonly #running: Running
  #hasEnded = false

  constructor(running: Running) {
    this.#running = running
    running.ended.then(() => { this.#hasEnded = true }, () => {})
  }

  /** What was seen so far, as a pcap file. */
  file(): Buffer {
    return Buffer.concat(this.#running.octets)
  }

  /** Frames seen so far, oldest first. */
  frames(): Buffer[] {
    const file = this.file()
    const frames: Buffer[] = []
    let at = FILE_HEADER_OCTETS
    while (at + RECORD_HEADER_OCTETS <= file.length) {
      const octets = file.readUInt32LE(at + CAPTURED_OCTETS_AT)
      at += RECORD_HEADER_OCTETS
      if (at + octets <= file.length) frames.push(file.subarray(at, at + octets))
      at += octets
    }
    return frames
  }

  /** Wait until at least `count` frames have been seen. */
  async atLeast(count: number): Promise<void> {
    await until(`${count} frames`, () => this.frames().length >= count)
  }

  /**
   * Stops after all frames that have passed the device so far are written: on a signal tcpdump discards its buffer.
   * For frames that may still be on their way to the device, call `atLeast` first.
   */
  async stop(): Promise<void> {
    await until('tcpdump has emptied its buffer', () => this.#hasEnded || isWaitingForFrames(this.#running.pid))
    await this.#running.stop()
  }

  /** Stop, and take the frames apart. @param fields of tshark @returns a row per frame */
  async decode(fields: readonly string[], filter = '', ...options: string[]): Promise<string[][]> {
    await this.stop()
    return tsharkFields(Buffer.concat(this.#running.octets), fields, filter, options)
  }
}

/**
 * The fields of a pcap file. A field that a frame has more than once, such as the outer and inner
 * `ip.ttl`, is shown with its values joined by commas, outermost first.
 *
 * One TCP checksum in 65,535 is zero, which Linux and tapmesh may write as the equivalent 0xffff (RFC 1071). Receivers
 * accept that, so its `tcp.checksum.status` is 1 (good) here, although tshark calls it bad.
 */
export async function tsharkFields(pcap: Buffer, fields: readonly string[], filter = '',
  options: readonly string[] = []): Promise<string[][]> {
  const statusAt = fields.indexOf('tcp.checksum.status')
  if (statusAt < 0) return runTshark(pcap, fields, filter, options)
  const rows = await runTshark(pcap, ['tcp.checksum.ffff', ...fields], filter, options)
  return rows.map(([ffffForZero, ...row]) => ffffForZero === '' ? row : row.with(statusAt, '1'))
}

async function runTshark(pcap: Buffer, fields: readonly string[], filter: string,
  options: readonly string[]): Promise<string[][]> {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-pcap-'))
  try {
    const file = join(folder, 'all.pcap')
    writeFileSync(file, pcap)
    const words = ['tshark', '-n', '-r', file, '-T', 'fields', ...options,
      ...(filter === '' ? [] : ['-Y', filter]), ...fields.flatMap(field => ['-e', field])]
    const { code, stdout, stderr } = await exec(words, 2 * DEADLINE_MS)
    if (code !== 0) throw new Error(`tshark: ${stderr}`)
    return stdout.split('\n').filter(line => line !== '').map(line => line.split('\t'))
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** Filter for frames in tunnels. Probes of paths, which come at any time and in many lengths, have VNI 0. */
export const TUNNELLED = 'udp port 4789 and udp[12:4] >> 8 != 0'
