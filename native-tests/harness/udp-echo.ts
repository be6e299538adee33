// UDP traffic that cannot overflow a queue, so that every datagram must arrive however busy the machine is.
import type { Lab } from './lab.ts'
import { DEADLINE_MS, until } from './wait.ts'

/** tcpdump decodes no protocol on this port. */
const PORT = 5202
/** A burst fits the default receive buffer of a socket. */
const BURST_BYTES = 40_000
const BURST_DATAGRAMS = 32

const SERVER = `
  socket(S, $ARGV[0] =~ /:/ ? AF_INET6 : AF_INET, SOCK_DGRAM, 0) or die "socket: $!";
  bind(S, $ARGV[0] =~ /:/ ? Socket::pack_sockaddr_in6(${PORT}, Socket::IN6ADDR_ANY) : pack_sockaddr_in(${PORT}, INADDR_ANY))
    or die "bind: $!";
  syswrite(STDOUT, "listening");
  while (my $from = recv(S, my $data, 65536, 0)) { send(S, $data, 0, $from) or die "send: $!" }
`

const CLIENT = `
  my ($host, $length, $count, $burst) = @ARGV;
  my (undef, $peer) = Socket::getaddrinfo($host, ${PORT}, { flags => Socket::AI_NUMERICHOST });
  socket(S, $peer->{family}, SOCK_DGRAM, 0) && connect(S, $peer->{addr}) or die "connect: $!";
  sub datagram { substr(pack("N", $_[0]) x $length, 0, $length) }
  my $intact = 0;
  $SIG{ALRM} = sub { print $intact; exit };
  for (my $first = 0; $first < $count; $first += $burst) {
    my %awaited = map { datagram($_) => 1 } grep { $_ < $count } $first .. $first + $burst - 1;
    alarm ${DEADLINE_MS / 1000};
    send(S, $_, 0) or die "send: $!" for keys %awaited;
    for (1 .. keys %awaited) { recv(S, my $data, 65536, 0); $intact++ if delete $awaited{$data} }
  }
  print $intact;
`

export type UdpEcho = Readonly<{ from: string; to: string; address: string; length: number; count: number }>

/** Sends bursts of datagrams, each after the echo of the previous burst. @returns how many came back intact */
export async function echoUdp(lab: Lab, { address, count, from, length, to }: UdpEcho): Promise<number> {
  const server = lab.start(to, 'perl', '-MSocket', '-e', SERVER, address)
  await until(`the UDP echo server in ${to}`, () => server.stdout.includes('listening'))
  const burst = Math.min(BURST_DATAGRAMS, Math.ceil(BURST_BYTES / length))
  const intact = await lab.out(from, 'perl', '-MSocket', '-e', CLIENT, address, ...[length, count, burst].map(String))
  await server.stop()
  return Number(intact)
}
