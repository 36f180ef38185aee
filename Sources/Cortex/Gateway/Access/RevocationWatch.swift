import Accounting
import HTTPServer
import LLMProtocols
import NIOCore
import Providers

/// Ends a request, a stream or a session within a second after its key or its user has lost the right to it.
/// Confined to the request's event loop.
final class RevocationWatch {
  private var timer: Scheduled<Void>?

  /// - Parameter end: Called at most once, and not after `cancel()`.
  init?(_ users: UserDirectory, _ context: RequestContext, end: @escaping (APIError) -> Void) {
    guard users.keys != nil, !context.caller.isAnonymous else { return nil }
    schedule(users, context, end)
  }

  func cancel() { timer?.cancel() }

  private func schedule(
    _ users: UserDirectory, _ context: RequestContext, _ end: @escaping (APIError) -> Void
  ) {
    timer = context.exchange.channel.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(500))
    { [self] in
      do throws(APIError) {
        _ = try users.refreshed(context.caller, using: context.call.model)
        schedule(users, context, end)
      } catch {
        context.log.failure = error.logLabel
        end(error)
      }
    }
  }
}
