import NIOCore
import Testing

@testable import RedisProxy

@Suite struct ReadYourWritesTests {
  private let start = NIODeadline.uptimeNanoseconds(1_000_000_000_000)

  @Test func readsNeedThePrimaryFromTheWriteUntilAWhileAfterItsReply() {
    var cacheLifetime = ReadYourWrites()
    #expect(!cacheLifetime.needsPrimary(at: start))
    cacheLifetime.wrote(3)
    cacheLifetime.completed(2, now: start, lasting: .seconds(1))
    #expect(cacheLifetime.needsPrimary(at: start + .hours(1)))
    cacheLifetime.wrote(5)
    cacheLifetime.completed(3, now: start, lasting: .seconds(1))
    #expect(cacheLifetime.needsPrimary(at: start + .hours(1)))
    cacheLifetime.completed(6, now: start, lasting: .seconds(1))
    #expect(cacheLifetime.needsPrimary(at: start))
    #expect(!cacheLifetime.needsPrimary(at: start + .seconds(1)))
  }

  @Test func laterRepliesDoNotExtendTheWindow() {
    var cacheLifetime = ReadYourWrites()
    cacheLifetime.wrote(1)
    cacheLifetime.completed(1, now: start, lasting: .seconds(1))
    cacheLifetime.completed(2, now: start + .seconds(1), lasting: .seconds(1))
    #expect(!cacheLifetime.needsPrimary(at: start + .seconds(1)))
  }
}
