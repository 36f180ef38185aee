import NIOCore
import Testing

@testable import RedisProxy

@Suite struct ReplyBacklogTests {
  @Test func theTotalCoversAllBacklogsThatExist() {
    let total = ReplyBacklog.Total()
    let kept = ReplyBacklog(total: total)
    kept.append(ByteBuffer(repeating: 0, count: 3))
    do {
      let other = ReplyBacklog(total: total)
      other.append(ByteBuffer(repeating: 0, count: 4))
      withExtendedLifetime(other) { #expect(total.count == 7) }
    }
    #expect(total.count == 3)
    _ = kept.next()
    #expect(total.count == 0)
  }

  @Test func bytesKeepTheirOrder() {
    var random = Random(state: 1)
    let backlog = ReplyBacklog(total: ReplyBacklog.Total())
    var sent = ByteBuffer()
    var received = ByteBuffer()
    for round in 0..<60 {
      let length = [0, 5, 65_536, 150_000][random.below(4)]
      let chunk = ByteBuffer(repeating: UInt8(round), count: length)
      sent.writeImmutableBuffer(chunk)
      backlog.append(chunk)
      if random.below(2) == 0, let chunk = backlog.next() { received.writeImmutableBuffer(chunk) }
      #expect(backlog.count == sent.readableBytes - received.readableBytes)
    }
    while let chunk = backlog.next() { received.writeImmutableBuffer(chunk) }
    #expect(received == sent)
  }
}
