/// One layer of the request pipeline. `GatewayService` lists the layers in order.
///
/// The variables of `handle`, and of everything inlined into it, take memory for as long as a
/// connection is open. So synchronous helpers with many variables are `@inline(never)`.
protocol Middleware: Sendable {
  /// What the inner layers return: `Void` if they send the response themselves.
  associatedtype Output

  /// Calls `next` at most once. A middleware that does not call it sends a response or throws.
  func handle(
    _ context: RequestContext, next: (RequestContext) async throws -> Output
  ) async throws
}
