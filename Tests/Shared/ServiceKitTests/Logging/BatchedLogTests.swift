import Logging
import NIOCore
import NIOEmbedded
import Testing

@testable import ServiceKit

@Suite struct BatchedLogTests {
  private let writes = Collected<[UInt8]>()
  private let eventLoop = EmbeddedEventLoop()

  private var indexes: [String?] {
    writes.all.joined().split(separator: UInt8(ascii: "\n")).map {
      (try? JSONText(parsing: Array($0)))?["index"]?.text
    }
  }

  private func add(_ count: Int, to log: BatchedLog, level: Logger.Level = .info) {
    for index in 0..<count {
      log.add(level, on: eventLoop) { line in
        line.add("index", String(index))
        line.add("padding", String(repeating: "x", count: 500))
      }
    }
  }

  @Test(arguments: [1, 32, 100]) func everyLineIsWrittenInOrderWithinTheDelay(count: Int) {
    let log = BatchedLog(
      "m", like: writes.logger(level: .info), sink: LogSink { [writes] in writes.append($0) })
    for round in 1...2 {
      add(count, to: log)
      add(1, to: log, level: .debug)
      eventLoop.advanceTime(by: .milliseconds(20))
      #expect(indexes == (0..<round * count).map { String($0 % count) })
    }
    #expect(writes.all.allSatisfy { $0.count <= NonBlockingLineWriter.atomicBytes })
  }

  @Test func eachLineOfADroppedBatchIsCounted() throws {
    let pipe = try Pipe()
    let log = BatchedLog(
      "m", like: writes.logger(), sink: LogSink(NonBlockingLineWriter(pipe.writer)))
    add(1000, to: log)
    eventLoop.advanceTime(by: .milliseconds(20))
    let written = pipe.drain().count { $0 == UInt8(ascii: "\n") }
    add(1, to: log)
    eventLoop.advanceTime(by: .milliseconds(20))
    #expect(try JSONText(parsing: pipe.drain())["lines_dropped"] == .number(Double(1000 - written)))
  }
}
