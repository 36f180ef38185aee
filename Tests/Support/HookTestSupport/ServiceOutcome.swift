import Logging
import ServiceLifecycle

/// How a service ended.
enum ServiceOutcome: Equatable {
  case returned
  case failed(String)

  /// Runs a service until it ends by itself or `body` has triggered the shutdown.
  static func of(
    _ service: any Service, during body: (ServiceGroup) async throws -> Void
  ) async throws -> ServiceOutcome {
    let group = ServiceGroup(
      configuration: .init(
        services: [
          .init(
            service: service, successTerminationBehavior: .ignore,
            failureTerminationBehavior: .cancelGroup)
        ],
        gracefulShutdownSignals: [],
        logger: Logger(label: "group") { _ in SwiftLogNoOpLogHandler() }))
    async let ending = run(group)
    try await body(group)
    return await ending
  }

  private static func run(_ group: ServiceGroup) async -> ServiceOutcome {
    do {
      try await group.run()
      return .returned
    } catch {
      return .failed("\(error)")
    }
  }
}
