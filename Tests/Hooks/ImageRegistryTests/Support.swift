import Core
import ImageRegistry
import JSON
import NIOCore
import NIOPosix
import TestSupport
import Testing

extension ImageResolver {
  /// A resolver that lists the plain HTTP servers on these local ports.
  convenience init(
    listing ports: Int..., mirrors: [String] = [],
    _ change: (inout RegistrySettings) -> Void = { _ in }
  ) {
    var settings = RegistrySettings()
    settings.privateOrigins = ports.compactMap { RegistrySettings.origin("http://127.0.0.1:\($0)") }
    settings.mirrors = mirrors.compactMap { RegistrySettings.Mirror($0) }
    settings.retryPause = .zero
    // No test reaches the internet.
    settings.resolver.resolver = ScriptedResolver([
      "registry-1.docker.io": [[]], "internal.example": [["10.0.0.7"]],
      "127.0.0.1": [["127.0.0.1"]],
      "localhost": [["127.0.0.1"]],
    ])
    change(&settings)
    self.init(settings, eventLoop: MultiThreadedEventLoopGroup.singleton.next())
  }

  func resolve(
    _ image: String, _ keyring: RegistryKeyring = RegistryKeyring(), tenant: String = "default",
    architecture: String? = nil, timeout: Duration = .seconds(120)
  ) async throws -> ResolvedImage {
    try await resolve(
      ImageReference(image), architecture: architecture, keyring: keyring, tenant: tenant,
      timeout: timeout)
  }
}

extension RegistryKeyring {
  /// The user `reader` with each of the passwords, in order.
  init(_ registry: String, _ passwords: String...) throws {
    self.init()
    for password in passwords {
      let file: JSONValue = [registry: ["username": "reader", "password": .string(password)]]
      append(try RegistryKeyring(parsing: file.encoded))
    }
  }
}

/// Expects an error of this kind whose message contains `text`, and returns the message.
@discardableResult
func expectFailure(
  _ kind: RegistryError.Kind, _ text: String, at location: SourceLocation = #_sourceLocation,
  _ body: () async throws -> ResolvedImage
) async -> String {
  let error = await #expect(throws: RegistryError.self, sourceLocation: location) {
    try await body()
  }
  let message = error?.description ?? ""
  #expect(error?.kind == kind && message.contains(text), "\(message)", sourceLocation: location)
  return message
}

extension ScriptedRequest {
  var authorization: String? { header("Authorization") }
}

/// A single-platform image for a stub to serve.
struct StubImage: Sendable {
  let configuration: String
  let manifest: String
  var digest: ContentDigest { ContentDigest(of: Array(manifest.utf8)) }

  init(_ run: String = #"{"Cmd": ["serve"]}"#) {
    configuration = #"{"os": "linux", "rootfs": {}, "config": \#(run)}"#
    manifest = """
      {"config": {"mediaType": "application/vnd.oci.image.config.v1+json",
        "digest": "\(ContentDigest(of: Array(configuration.utf8)))"}}
      """
  }

  func reply(to request: ScriptedRequest) -> ScriptedResponse {
    request.target.contains("/blobs/")
      ? .init(body: configuration)
      : .init(headers: ["Docker-Content-Digest: \(digest)"], body: manifest)
  }
}
