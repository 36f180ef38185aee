import Accounting
import HTTPServer
import LLMProtocols
import NIOCore
import Providers

/// Ends a stream or a session within a second after its API key has stopped being valid for it.
/// Confined to the request's event loop.
final class RevocationWatch {
  private var timer: Scheduled<Void>?

  /// - Parameter end: Called at most once, and not after `cancel()`.
  init?(_ keys: KeyRing?, _ context: RequestContext, end: @escaping (APIError) -> Void) {
    guard let keys, context.caller.keyLabel != nil else { return nil }
    schedule(keys, context, end)
  }

  func cancel() { timer?.cancel() }

  private func schedule(
    _ keys: KeyRing, _ context: RequestContext, _ end: @escaping (APIError) -> Void
  ) {
    timer = context.exchange.channel.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(500))
    { [self] in
      do throws(APIError) {
        _ = try keys.refreshed(context.caller, using: context.call.model)
        schedule(keys, context, end)
      } catch {
        context.log.failure = error.logLabel
        end(error)
      }
    }
  }
}
