#!/usr/bin/env python3
"""A person at a terminal: runs a command at a pseudo terminal of its own and does what it is told.

at-terminal.py ROWS COLUMNS STEPS COMMAND...

STEPS is a JSON list. ["see", REGEX] waits until the output since the last step that saw something has it;
["type", TEXT]; ["resize", ROWS, COLUMNS]; ["signal", NAME] to the command; ["run", SHELL] beside it;
["end"] waits for its end. Prints JSON: exit code (null: it runs on), all output, and whether the
terminal has the settings that it had before.
"""
import fcntl, json, os, pty, re, select, signal, struct, subprocess, sys, termios, time

DEADLINE_S = 60


def main():
    rows, columns, steps, *command = sys.argv[1:]
    master, slave = pty.openpty()
    resize(master, int(rows), int(columns))
    before = termios.tcgetattr(slave)
    child = subprocess.Popen(command, stdin=slave, stdout=slave, stderr=slave, start_new_session=True,
                             preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
    output = bytearray()
    seen = 0

    def read(until, what):
        deadline = time.monotonic() + DEADLINE_S
        while not until():
            if time.monotonic() > deadline:
                child.kill()
                sys.exit(f'not within {DEADLINE_S} s: {what}; the last output: {bytes(output[-2000:])}')
            if select.select([master], [], [], 0.05)[0]:
                output.extend(os.read(master, 65536))

    def rest():
        while select.select([master], [], [], 0.05)[0]:
            output.extend(os.read(master, 65536))

    for name, *words in json.loads(steps):
        if name == 'see':
            pattern = re.compile(words[0].encode())
            read(lambda: pattern.search(output, seen), words[0])
            seen = pattern.search(output, seen).end()
        elif name == 'type':
            os.write(master, words[0].encode())
        elif name == 'resize':
            resize(master, *words)
        elif name == 'signal':
            child.send_signal(getattr(signal, f'SIG{words[0]}'))
        elif name == 'run':
            subprocess.run(words[0], shell=True, check=True, stdout=subprocess.DEVNULL)
        elif name == 'end':
            read(lambda: child.poll() is not None, 'the end of the command')
            rest()
        else:
            sys.exit(f'no step {name}')
    print(json.dumps({'exitCode': child.poll(), 'output': output.decode(errors='replace'),
                      'isRestored': termios.tcgetattr(slave) == before}))
    if child.poll() is None:
        child.kill()


def resize(master, rows, columns):
    fcntl.ioctl(master, termios.TIOCSWINSZ, struct.pack('HHHH', rows, columns, 0, 0))


main()
