# Copies the output of one task from its pipes to its log: log-copier.pl PATH LIMIT_FILE CLOCK_GETTIME
# The task's stdout is descriptor 0 and its stderr is descriptor 5. log-records.ts describes the records, and
# log-files.ts the files. It loads no module, so Debian's essential package perl-base is enough.

my ($path, $limit_path, $clock_gettime) = @ARGV;
my ($directory, $name) = $path =~ m{^(.*)/(.*)$}s;
my $READ_BYTES = 65536;
# A rotation waits for the end of the line, but not for more than this.
my $OVERRUN_BYTES_MAX = 131072;
# Reads of each pipe after the task has ended. They empty the largest pipe that a task can ask for.
my $LAST_READS_MAX = 16;
my $HOLD_POLL_SECONDS = 0.05;
my $LOCK_EX = 2;
my $EINTR = 4;

# When the host shuts down, the task gets the same signal and still has something to write.
$SIG{$_} = 'IGNORE' for qw(HUP INT TERM XFSZ);
# The task has ended, but another process may hold its pipes. Until here this signal is ignored.
my $reads_left;
$SIG{URG} = sub { $reads_left //= $LAST_READS_MAX };
umask 077;

# A previous copier may still be writing.
open(my $lock, '<', $directory) or exit 1;
1 until flock($lock, $LOCK_EX) || $! != $EINTR;

# @starts: the position of each file's first byte, oldest first. $file is the last of them.
my (@starts, $file, $size, $is_in_line, $lost_bytes, $lost_reason);

# The size at which a file is rotated. The daemon may change it, so it is read again in every second with output.
my ($bytes_max, $limit_read_at) = (10 * 2**20, 0);

sub read_limit {
  return if $limit_read_at == time;
  $limit_read_at = time;
  open(my $limit, '<', $limit_path) or return;
  $bytes_max = $1 if <$limit> =~ /^(\d+)\n/;
}

sub path_of { sprintf '%s-%016d', $path, $_[0] }

sub remove_oldest { unlink path_of(shift @starts) }

# What follows the log's name in the names of its files that match.
sub suffixes {
  my ($pattern) = @_;
  opendir(my $entries, $directory) or return;
  return map { /^\Q$name\E($pattern)$/ } readdir $entries;
}

# Whether a reader still needs what is before this position: see log-hold.ts.
sub is_held {
  my ($position) = @_;
  for my $suffix (suffixes('\.hold-\d+')) {
    open(my $hold, '<', "$path$suffix") or next;
    my ($read_to, $pid, $descriptor) = <$hold> =~ /^(\d+) (\d+) (\d+)$/ or next;
    my @opened = stat "/proc/$pid/fd/$descriptor" or next;
    return 1 if $read_to < $position && $opened[1] == (stat $hold)[1];
  }
  return 0;
}

sub open_file {
  my ($start) = @_;
  my $opened;
  if (!open($opened, '+>>', path_of($start))) {
    $lost_reason = "$!";
    return 0;
  }
  ($file, $size) = ($opened, -s $opened || 0);
  push @starts, $start unless @starts && $starts[-1] == $start;
  while (@starts > 2) {
    if (!is_held($starts[1])) { remove_oldest() }
    elsif (defined $reads_left) { last }
    else { select(undef, undef, undef, $HOLD_POLL_SECONDS) }
  }
  return 1;
}

sub resume {
  @starts = sort { $a <=> $b } map { 0 + substr $_, 1 } suffixes('-\d{16}');
  open_file($starts[-1] // 0) or return;
  # A copier that was killed may have left half a record.
  my $last = "\n";
  sysread($file, $last, 1) if $size > 0 && sysseek($file, -1, 2);
  $size += syswrite($file, "\n") // 0 if $last ne "\n";
}

# Appends whole records. What the disk does not take is dropped and counted: the task must not wait.
sub append {
  my ($records) = @_;
  my $done = 0;
  while ($done < length $records) {
    my $written = $file && syswrite($file, $records, length $records, $done);
    if ($written) { $done += $written; next }
    $lost_reason = "$!" if $file;
    # New output is worth more than the oldest.
    if ($file && @starts > 1) { remove_oldest(); next }
    $done = rindex($records, "\n", $done - 1) + 1 if $done > 0;
    truncate($file, $size + $done) if $file;
    pos($records) = $done;
    $lost_bytes += length($2) + ($1 eq 'F') while $records =~ /\G.{38}(.) (.*)\n/g;
    last;
  }
  $size += $done;
  return $done == length $records;
}

sub now {
  my $timespec = "\0" x 16;
  syscall($clock_gettime, 0, $timespec);
  my ($seconds, $nanoseconds) = unpack 'qq', $timespec;
  my ($second, $minute, $hour, $day, $month, $year) = gmtime $seconds;
  return sprintf '%04d-%02d-%02dT%02d:%02d:%02d.%09dZ', $year + 1900, $month + 1, $day, $hour, $minute, $second,
    $nanoseconds;
}

sub report_loss {
  my $lost = $lost_bytes or return;
  my $is_written = append(now() . " stderr F tapmesh: $lost bytes of output were lost: $lost_reason\n");
  $lost_bytes = $is_written ? 0 : $lost;
}

sub copy {
  my ($stream, $bytes) = @_;
  read_limit();
  resume() unless $file;
  report_loss() if $size < $bytes_max;
  my $head = now() . " $stream";
  my $records = '';
  for my $piece ($bytes =~ /[^\n]{0,16384}\n|[^\n]{1,16384}/g) {
    if ($size + length($records) >= $bytes_max + ($is_in_line ? $OVERRUN_BYTES_MAX : 0)) {
      append($records);
      $records = '';
      # Where no new file can be made, the log must not grow without a limit.
      undef $file if $file && $size >= $bytes_max && !open_file($starts[-1] + $size);
    }
    $is_in_line = substr($piece, -1) ne "\n";
    $records .= $is_in_line ? "$head P $piece\n" : "$head F $piece";
  }
  append($records);
}

# Returns whether the pipe is still open.
sub read_pipe {
  my ($stream, $pipe) = @_;
  my $read = sysread($pipe, my $bytes, $READ_BYTES) // return 1;
  copy($stream, $bytes) if $read > 0;
  return $read > 0;
}

open(my $errors, '<&=', 5) or exit 1;
my @pipes = (['stdout', \*STDIN], ['stderr', $errors]);
while (@pipes) {
  my $is_last = defined $reads_left;
  my $ready = '';
  vec($ready, fileno $_->[1], 1) = 1 for @pipes;
  my $count = select($ready, undef, undef, $is_last ? 0 : undef);
  next if $count < 0;
  last if $is_last && ($count == 0 || $reads_left-- == 0);
  @pipes = grep { !vec($ready, fileno $_->[1], 1) || read_pipe(@$_) } @pipes;
}
report_loss();
