import NIOCore
import Testing

@testable import ObjectStore

@Suite("S3: part memory")
struct PartMemoryPoolTests {
  @Test("Growing parts do not deadlock")
  func noDeadlock() async throws {
    let memory = PartMemoryPool(size: 1000, partBytes: 300, timeout: .seconds(600))
    try await withThrowingTaskGroup(of: Void.self) { group in
      for _ in 0..<50 {
        group.addTask {
          let room = memory.makeBuffer()
          defer { room.close() }
          for step in 1...10 {
            try await room.grow(to: step * 30)
            await Task.yield()
          }
        }
      }
      try await group.waitForAll()
    }
    #expect(memory.free == 1000)
  }

  /// A finished task that its group still holds must not keep the bytes alive.
  @Test("Closing a part frees its bytes and its reservation")
  func bytes() async throws {
    let memory = PartMemoryPool(size: 1000, partBytes: 300, timeout: .seconds(600))
    var source = LengthCheckedSource(PatternSource(size: 500), WriteRequest(length: nil))
    let part = memory.makeBuffer(ByteBuffer(string: "0123456789"))
    #expect(try await part.fill(upTo: 300, from: &source))
    #expect(part.bytes.readableBytes == 300)
    #expect(memory.free == 700)
    part.close()
    #expect(part.bytes.readableBytes == 0)
    #expect(memory.free == 1000)
    let last = memory.makeBuffer()
    #expect(try await !last.fill(upTo: 300, from: &source))
    #expect(last.bytes.readableBytes == 210)
    last.close()
  }

  @Test("Slow uploads leave memory for others")
  func slowParts() async throws {
    let memory = PartMemoryPool(size: 1000, partBytes: 300, timeout: .seconds(600))
    var slow: [PartBuffer] = []
    for _ in 0..<10 {
      let room = memory.makeBuffer()
      try await room.grow(to: 10)
      slow.append(room)
    }
    let fast = memory.makeBuffer()
    try await fast.grow(to: 300)
    #expect(memory.free == 600)
    // Enough memory stays free for the priority part to reach its full size.
    let late = PartMemoryPool(size: 300, partBytes: 300, timeout: .milliseconds(10))
    let (first, second) = (late.makeBuffer(), late.makeBuffer())
    try await first.grow(to: 10)
    #expect(try await failure { try await second.grow(to: 10) } == .busy)
    try await first.grow(to: 300)
    first.close()
    first.close()
    try await second.grow(to: 300)
    for room in slow { room.close() }
    fast.close()
    #expect(memory.free == 1000)
    #expect(late.free == 0)
    second.close()
  }

  @Test("A cancelled waiter reserves nothing")
  func cancellation() async throws {
    let memory = PartMemoryPool(size: 100, partBytes: 100, timeout: .seconds(600))
    let holder = memory.makeBuffer()
    try await holder.grow(to: 100)
    let kind = try await withThrowingTaskGroup(of: ObjectStoreError.Kind?.self) { group in
      group.addTask { try await failure { try await memory.makeBuffer().grow(to: 50) } }
      group.cancelAll()
      return try await group.next() ?? nil
    }
    #expect(kind == .cancelled)
    holder.close()
    #expect(memory.free == 100)
  }
}
