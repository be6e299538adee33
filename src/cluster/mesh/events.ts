// What goes into a member of the mesh and what comes out of it.
import type { SwimEffect } from '../swim/events.ts'
import type { MeshAddress } from './address.ts'
import type { ReadMessage } from './transport.ts'
import type { NatAddress } from './local-paths.ts'
import type { DoubtReason } from './keepalive-peer.ts'

/** Tried in this order to open; `primary`, one of them, seals. None: everything is in the clear. */
export type MeshKeys = Readonly<{ primary: Uint8Array | null; all: readonly Uint8Array[] }>

export type MeshEvent =
  | Readonly<{ type: 'datagram'; from: MeshAddress; octets: Uint8Array }>
  | Readonly<{ type: 'stream'; id: number; from: MeshAddress; read: ReadMessage }>
  | Readonly<{ type: 'exchanged'; id: number; read: ReadMessage | null; reason: string }>
  /** All datagrams are read that had come when the effect `read-all` of this `id` asked for it. */
  | Readonly<{ type: 'all-read'; id: number }>
  | Readonly<{ type: 'tick' }>
  /** Ping these members. */
  | Readonly<{ type: 'call'; names: readonly string[] }>
  /** Become a member through these; they replace the seeds that were given before. `behindNat`: some of the seeds. */
  | Readonly<{ type: 'join'; seeds: readonly MeshAddress[]; behindNat?: readonly NatAddress[] }>
  /** Exchange state with this address once. */
  | Readonly<{ type: 'meet'; address: MeshAddress }>
  | Readonly<{ type: 'leave' }>
  /** Drop what is known of a member that is gone. */
  | Readonly<{ type: 'forget'; name: string }>
  /** At most 512 octets. */
  | Readonly<{ type: 'meta'; meta: Uint8Array }>
  /** This node's boot epoch was raised. `meta` announces it. */
  | Readonly<{ type: 'epoch'; epoch: number; meta: Uint8Array }>
  | Readonly<{ type: 'keys'; keys: MeshKeys }>
  /** This node is there from now on; the others find out whether it is no longer where it was. */
  | Readonly<{ type: 'address'; address: MeshAddress; localHost?: string }>
  /**
   * A user message: in a datagram, which may be lost, up to USER_OCTETS_MAX; in a stream when
   * `reliable`.
   */
  | Readonly<{ type: 'send'; to: string; octets: Uint8Array; reliable?: boolean }>

export type MeshEffect =
  | Extract<SwimEffect, { type: 'read-all' }>
  | Readonly<{ type: 'datagram'; to: MeshAddress; octets: Uint8Array }>
  | Readonly<{ type: 'exchange'; id: number; to: MeshAddress; octets: Uint8Array
      awaitsAnswer: boolean; timeoutMs: number }>
  | Readonly<{ type: 'answer'; id: number; octets: Uint8Array | null }>
  | MeshNews

/** Effects that are for the program above. */
export type MeshNews =
  | Extract<SwimEffect, { type: 'member' | 'joined' | 'join-failed' | 'conflict' | 'gone' }>
  /** `from` is null when nobody is known at that address. */
  | Readonly<{ type: 'user'; from: string | null; address: MeshAddress; octets: Uint8Array }>
  /** Traffic should not go there (`reason`), or may again (null). Nobody is dead by this. */
  | Readonly<{ type: 'doubt'; name: string; reason: DoubtReason | null; silentMs: number }>
  /** A member behind NAT is now reached at its `local` host, or again (null) at its advertised address. */
  | Readonly<{ type: 'path'; advertised: MeshAddress; local: string | null }>
  /** A reliable user message did not get there. */
  | Readonly<{ type: 'undelivered'; to: string; reason: string }>
  /** `count` refusals of this source since the last time, `reason` is that of the newest. */
  | Readonly<{ type: 'refusal'; host: string; reason: string; count: number }>
