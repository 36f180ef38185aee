/// One layer of the request pipeline. `GatewayService` lists the layers in order.
protocol Middleware: Sendable {
  /// What the inner layers return: `Void` if they send the response themselves.
  associatedtype Output

  /// Calls `next` at most once. A middleware that does not call it sends a response or throws.
  func handle(
    _ context: RequestContext, next: (RequestContext) async throws -> Output
  ) async throws
}
