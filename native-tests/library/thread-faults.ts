// Makes a thread of the library fail. With --import, every thread of the program loads this file.
import { BroadcastChannel, isMainThread } from 'node:worker_threads'

type Fault = 'packet worker' | 'control thread'
const CHANNEL = 'thread faults'

export function injectFault(fault: Fault): void {
  const channel = new BroadcastChannel(CHANNEL)
  channel.postMessage(fault)
  channel.close()
}

// Of the other threads, only the control thread starts a worker.
if (!isMainThread) {
  process.once('worker', worker => {
    const channel = new BroadcastChannel(CHANNEL).unref()
    channel.onmessage = ({ data }) => {
      if (data === 'control thread') throw new Error('injected fault')
      void worker.terminate()
    }
  })
}
