import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1
import ServiceLifecycle

/// Sends requests of its own to the providers that seem to fail, so that no client has to wait for
/// one to learn whether it has recovered.
///
/// A server can list its models while it hangs, so a probe of a text or embedding model really runs
/// it, for a few tokens.
package struct HealthProber: Service {
  private let pool: ProviderPool

  /// Creates a prober for the current and future providers of a pool.
  package init(_ pool: ProviderPool) { self.pool = pool }

  package func run() async throws {
    await cancelWhenGracefulShutdown {
      await withDiscardingTaskGroup { group in
        while (try? await Task.sleep(for: .milliseconds(500))) != nil {
          // A single route gets all requests anyway.
          guard pool.providers.hasSeveralRoutes else { continue }
          for provider in pool.providers.all {
            // A probe would only wait in the gateway's own queue.
            if provider.slots?.counts.active ?? 0 >= provider.configuration.maximumConcurrent
              ?? .max
            {
              continue
            }
            for probe in provider.health.takeDueProbes() {
              group.addTask { await run(probe, at: provider) }
            }
          }
        }
      }
    }
  }

  private func run(_ probe: ProviderHealth.Probe, at provider: Provider) async {
    let sender = ProviderSender(provider: provider, route: .init(index: 0, quota: probe.quota))
    var isUnresponsive = false
    do {
      let (status, fault) = try await withDeadline(.now + probe.timeout) {
        let reply = try await send(probe, with: sender)
        defer { reply.response.close() }
        try await ResponseCheck.waitForOutput(of: reply)
        let fault = try await ResponseCheck.fault(of: reply)
        while fault == nil, try await reply.response.next() != nil {}
        return (reply.response.status, fault)
      }
      // The provider is back without the model, or a client has made up its name.
      if status == 404 || fault == .missingModel, [.chat, .embeddings].contains(probe.endpoint) {
        return
      }
      if fault == nil || fault == .rateLimit {
        if provider.health.recordSuccess(of: probe) {
          provider.monitor.recordHealth(isHealthy: true, model: sender.model)
        }
        return
      }
    } catch {
      isUnresponsive = !(error is ResponseCheck.Failure)
    }
    if !Task.isCancelled, provider.health.recordFailure(of: probe, isUnresponsive: isUnresponsive) {
      provider.monitor.recordHealth(isHealthy: false, model: sender.model)
    }
  }

  private func send(_ probe: ProviderHealth.Probe, with sender: ProviderSender) async throws
    -> ProviderReply
  {
    let headers: HTTPHeaders = [
      "Content-Type": "application/json", "User-Agent": "cortex-api-probe",
    ]
    var body = JSONObject()
    body["model"] = sender.model.map(JSONValue.string)
    let path = probe.endpoint == .chat ? "chat/completions" : "embeddings"
    let call = ProviderCall(method: .POST, path: path, model: sender.model)
    switch probe.endpoint {
    case .chat:
      body["messages"] = [["role": "user", "content": "Say OK."]]
      body["max_tokens"] = 16
      body["stream"] = true
      let request = try GenerationRequest(parsing: JSONValue.object(body).encoded, as: .chat)
      return try await GenerationExchange(
        call, body: request.root, clientHeaders: headers, pool: pool
      )
      .send(request, with: sender)
    case .embeddings:
      body["input"] = "OK"
      return try await sender.send(
        call, headers: headers, body: ByteBuffer(bytes: JSONValue.object(body).encoded))
    default:
      return try await sender.send(
        ProviderCall(method: .GET, path: "models"), headers: headers, body: nil)
    }
  }
}
