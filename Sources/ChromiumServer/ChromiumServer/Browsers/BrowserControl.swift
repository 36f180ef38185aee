import ChromeDevTools
import Core
import JSON
import NIOCore

/// The server's own DevTools connection to a browser, separate from those of its clients.
struct BrowserControl: Sendable {
  /// A DevTools target, such as a page or a worker.
  struct Target: Sendable, Hashable {
    let id: String
    let type: String
    let title: String
    let url: String
  }

  let address: DevToolsAddress
  private let client: CDPClient

  /// Connects to a browser and runs the connection. Always ends by throwing.
  ///
  /// - Parameters:
  ///   - deadline: The time limit for the browser's first response.
  ///   - ready: Called after that response.
  static func run(
    _ address: DevToolsAddress, deadline: ContinuousClock.Instant, on group: any EventLoopGroup,
    ready: @escaping @Sendable (BrowserControl, BrowserVersion) -> Void
  ) async throws {
    let url = address.url(path: address.path)
    var configuration = CDPConfiguration()
    configuration.callTimeout = .seconds(10)
    let client = try await withDeadline(deadline) { [configuration] in
      try await CDPClient.connect(to: url, configuration: configuration, on: group)
    }
    let control = BrowserControl(address: address, client: client)
    let end = try await withThrowingTaskGroup(of: CDPError?.self) { group in
      group.addTask { await client.run() }
      group.addTask {
        let version = try await withDeadline(deadline) { try await control.version() }
        ready(control, version)
        return nil
      }
      defer { group.cancelAll() }
      while let next = try await group.next() {
        if let end = next { return end }
      }
      throw CancellationError()
    }
    try Task.checkCancellation()
    throw end
  }

  func version() async throws -> BrowserVersion {
    let result = try await client.call("Browser.getVersion")
    return BrowserVersion(
      product: result["product"]?.string ?? "",
      protocolVersion: result["protocolVersion"]?.string ?? "",
      revision: result["revision"]?.string ?? "",
      userAgent: result["userAgent"]?.string ?? "",
      jsVersion: result["jsVersion"]?.string ?? "")
  }

  func targets() async throws -> [Target] {
    let result = try await client.call("Target.getTargets")
    return (result["targetInfos"]?.array ?? []).compactMap { Target($0) }
  }

  /// Looks up a target. Throws if it does not exist.
  func target(_ id: String) async throws -> Target? {
    Target(try await client.call("Target.getTargetInfo", ["targetId": .string(id)])["targetInfo"])
  }

  /// Opens a page and returns its target ID.
  func newPage(_ url: String) async throws -> String {
    let result = try await client.call("Target.createTarget", ["url": .string(url)])
    guard let id = result["targetId"]?.string else {
      throw BrowserError("Target.createTarget returned no target ID")
    }
    return id
  }

  func activate(_ target: String) async throws {
    _ = try await client.call("Target.activateTarget", ["targetId": .string(target)])
  }

  func close(_ target: String) async throws {
    _ = try await client.call("Target.closeTarget", ["targetId": .string(target)])
  }
}

extension BrowserControl.Target {
  /// Parses a `Target.TargetInfo` object.
  fileprivate init?(_ information: JSONValue?) {
    guard let information, let id = information["targetId"]?.string else { return nil }
    self.id = id
    type = information["type"]?.string ?? ""
    title = information["title"]?.string ?? ""
    url = information["url"]?.string ?? ""
  }
}
