import TestSupport

/// Like `eventually`, with longer pauses: for checks that start a process or a TLS handshake.
@discardableResult
func poll<Value: Sendable>(
  _ expectation: String, _ check: @escaping @Sendable () async throws -> Value?
) async throws -> Value {
  try await eventually(expectation) { () -> Value? in
    if let value = try await check() { return value }
    try await Task.sleep(for: .milliseconds(300))
    return nil
  }
}
