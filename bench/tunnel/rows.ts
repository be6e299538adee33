// The rows of the table: what they are called, in which unit, and which way is better.

export type RowKey = 'tcp1' | 'tcp1r' | 'tcp4' | 'udp64' | 'udp64_loss' | 'udp64_clean' | 'udp1400'
  | 'udp1400_full' | 'udp1400_full_loss'
  | 'rr' | 'rr_p50' | 'rr_p99' | 'rr_apart' | 'ping' | 'ping_avg' | 'ping_p99' | 'ping_1ms'
  | 'cpu' | 'cpu_tunnel' | 'rss'

export type Row = Readonly<{
  key: RowKey
  title: string
  unit: string
  better: 'higher' | 'lower'
  digits: number
  /** What --smoke accepts from a reference */
  sane: readonly [least: number, most: number]
}>

function row(
  key: RowKey, title: string, unit: string, better: Row['better'], digits: number,
  least: number, most: number,
): Row {
  return { key, title, unit, better, digits, sane: [least, most] }
}

export const ROWS: readonly Row[] = [
  row('tcp1', 'TCP, 1 stream', 'Gbit/s', 'higher', 2, 0.1, 400),
  row('tcp1r', 'TCP, 1 stream, reverse', 'Gbit/s', 'higher', 2, 0.1, 400),
  row('tcp4', 'TCP, 4 streams', 'Gbit/s', 'higher', 2, 0.1, 800),
  row('udp64', 'UDP 64 bytes, received at full load', 'k/s', 'higher', 0, 5, 20_000),
  row('udp64_loss', 'UDP 64 bytes, loss at full load', '%', 'lower', 1, -0.01, 99.9),
  row('udp64_clean', 'UDP 64 bytes, under 1% loss', 'k/s', 'higher', 0, 5, 20_000),
  row('udp1400_full', 'UDP 1400 bytes, received at full load', 'k/s', 'higher', 0, 5, 20_000),
  row('udp1400_full_loss', 'UDP 1400 bytes, loss at full load', '%', 'lower', 1, -0.01, 99.9),
  row('udp1400', 'UDP 1400 bytes, under 1% loss', 'Gbit/s', 'higher', 2, 0.05, 400),
  row('rr', 'Request/response', '/s', 'higher', 0, 500, 1_000_000),
  row('rr_p50', 'Request/response, p50', 'us', 'lower', 0, 1, 5_000),
  row('rr_p99', 'Request/response, p99', 'us', 'lower', 0, 1, 50_000),
  row('rr_apart', 'Request/response, pinned to separate CPUs', '/s', 'higher', 0, 500, 1_000_000),
  row('ping', 'Ping every 10 ms, p50', 'us', 'lower', 0, 1, 5_000),
  row('ping_avg', 'Ping every 10 ms, mean', 'us', 'lower', 0, 1, 20_000),
  row('ping_p99', 'Ping every 10 ms, p99', 'us', 'lower', 0, 1, 100_000),
  row('ping_1ms', 'Ping every 1 ms, p50', 'us', 'lower', 0, 1, 5_000),
  row('cpu', 'CPU, whole machine', 's/GB', 'lower', 2, 0.05, 100),
  row('cpu_tunnel', 'CPU, tunnel processes', 's/GB', 'lower', 2, 0, 100),
  row('rss', 'Resident memory per host', 'MB', 'lower', 1, 0, 10_000),
]
