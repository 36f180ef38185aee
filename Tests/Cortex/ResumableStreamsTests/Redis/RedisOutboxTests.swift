import Core
import TestSupport
import Testing

@testable import ResumableStreams

@Suite struct RedisOutboxTests {
  @Test func everySinkGetsATurnWhileBatchesAreScarce() {
    let clock = ManualTime(.zero)
    var random = SystemRandomNumberGenerator()
    let cipher = StreamCipher(.random(using: &random), owner: "ann")
    let outbox = RedisOutbox(maximumBytes: 1 << 20, maximumBatches: 4)
    // Every entry fills a batch, so a sink with an entry is always due.
    let configuration = AppendQueue.Configuration(
      maximumBytes: 10_000, batchBytes: 1, batchEntries: 1, delay: .zero, activeReaderDelay: .zero,
      readerTimeout: .seconds(15), heartbeatInterval: .seconds(5), retryTimeout: .seconds(30))
    let sinks = (0..<40).map { _ in
      RedisSink(cipher: cipher, configuration: configuration, clock: clock, outbox: outbox)
    }
    for sink in sinks {
      for number: UInt32 in 1...20 { sink.append(Entry(number: number, payload: [0])) }
    }

    for round: UInt32 in 1...2 {
      for _ in 0..<10 {
        for (sink, batch) in outbox.take(at: clock.now).batches {
          sink.confirm(batch, readerIdleTime: nil)
          outbox.settle(sink)
        }
      }
      #expect(sinks.allSatisfy { $0.stored == round })
    }
  }
}
