// The cache entries that a guest boots from, as `scripts/guest prepare` prints them.

export type Images = Readonly<{
  arch: 'amd64' | 'arm64'
  /** "kvm" if this machine can run the kernel that way; "tcg" is QEMU's emulation. */
  accelerator: 'kvm' | 'tcg'
  /** The root file system: this machine's own, Debian without an init system, or Debian with systemd. */
  kind: 'host' | 'unpacked' | 'systemd'
  /** Contains vmlinuz, modules/ and initramfs/. */
  kernel: string
  /** An ext4 image of the root file system; null for the kind "host". */
  disk: string | null
  /** Replaces the node_modules of the working tree on another architecture. */
  nodeModules: string | null
  /** Contains the package of the working tree: tapmesh.deb, and the same unpacked in files/. */
  tapmesh: string | null
}>
