// Runs lan-client.py, and the server that it talks to.
import { join } from 'node:path'

export type Outcome = Readonly<{
  word: 'alive' | 'broken' | 'failed' | 'fed' | 'ok'
  address: string
  beganMs: number
  endedMs: number
}>

/** Returns each line that it receives on the port in its argument. Debian's perl-base is enough for it. */
export const ECHO_SERVER: readonly string[] = ['perl', '-e',
  `use IO::Socket::INET; use IO::Select; $SIG{PIPE} = "IGNORE";
  my $listener = IO::Socket::INET->new(LocalPort => $ARGV[0], Listen => 1024, ReuseAddr => 1) or die "$!";
  my $all = IO::Select->new($listener);
  while (1) { for my $s ($all->can_read) {
    if ($s == $listener) { $all->add(scalar $listener->accept // ()) }
    elsif (sysread($s, my $data, 99)) { syswrite($s, $data) }
    else { $all->remove($s); close $s } } }`]

/** Sends a line five times a second to each client of the port in its first argument. The second is its address. */
export const FEED_SERVER: readonly string[] = ['perl', '-e',
  `use IO::Socket::IP; $SIG{CHLD} = "IGNORE";
  my $listener = IO::Socket::IP->new(LocalHost => $ARGV[1] // "0.0.0.0", LocalPort => $ARGV[0], V6Only => 0,
    Listen => 16, ReuseAddr => 1) or die "$!";
  while (1) { my $s = $listener->accept or next; next if fork;
    select(undef, undef, undef, 0.2) while syswrite($s, "x\\n"); exit }`]

export const lanClient = (
  ...words: readonly (number | string)[]
): string[] => ['python3', join(import.meta.dirname, 'lan-client.py'), ...words.map(String)]

export function outcomesIn(output: string): Outcome[] {
  return [...output.matchAll(/^(\w+) (\S+) (\d+) (\d+)\n/gm)].map(([, word, address, began, ended]) => ({
    word: word as Outcome['word'],
    address: address!,
    beganMs: Number(began),
    endedMs: Number(ended),
  }))
}
