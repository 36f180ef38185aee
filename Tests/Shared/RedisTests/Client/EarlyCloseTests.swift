import Core
import NIOCore
import NIOEmbedded
import Testing

@testable import Redis

@Suite struct EarlyCloseTests {
  /// The handler is added after the connection is made, which the server may have closed by then.
  @Test func aConnectionThatWasNeverActiveEndsTheAttempt() throws {
    let channel = EmbeddedChannel()
    let loop = channel.embeddedEventLoop
    let configuration = RedisConfiguration(address: RedisAddress(host: "fake", port: 1))
    let ready = loop.makePromise(of: RedisSession.self)
    let failure = Observed<RedisError.Kind?>(nil)
    ready.futureResult.whenFailure { error in failure.update { $0 = (error as? RedisError)?.kind } }
    let handler = RedisChannelHandler(
      configuration: configuration,
      dispatcher: CommandDispatcher(configuration: configuration, eventLoop: loop), ready: ready,
      deadline: loop.now + .seconds(1))
    try channel.pipeline.syncOperations.addHandler(handler)
    channel.close(promise: nil)
    loop.run()
    #expect(failure.current == .connectionClosed)
  }
}
