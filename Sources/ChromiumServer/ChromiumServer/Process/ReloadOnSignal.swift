import ServiceLifecycle
import UnixSignals

/// Reloads configuration files on SIGHUP.
struct ReloadOnSignal: Service, CustomStringConvertible {
  let refresh: @Sendable () -> Void

  var description: String { "SIGHUP" }

  func run() async throws {
    let signals = await UnixSignalsSequence(trapping: .sighup)
    await cancelWhenGracefulShutdown { for await _ in signals { refresh() } }
  }
}
