import Core
import Crypto
import FoundationEssentials
import HTTPClient
package import JSON
package import LocalServers
import NIOCore
import NIOHTTP1

/// A real image registry (`docker-registry`) on 127.0.0.1.
package struct RegistryServer: Sendable {
  /// The two formats of manifests.
  package enum Format: Sendable, CaseIterable { case oci, docker }

  /// The settings of a registry that requires the user `reader` with the password `secret`.
  package static func passwordSettings(in processes: LocalProcesses) throws -> JSONValue {
    let path = try processes.newDirectory("htpasswd") + "/users"
    try writeFile("reader:$2b$04$Zm6vDkYG14m8iplTnOzi/uASnVs2Ia1IOCclCE/LxczngTKnmtyr.\n", to: path)
    return ["htpasswd": ["realm": "test", "path": .string(path)]]
  }

  package let port: Int
  package let process: LocalProcess
  package var address: String { "127.0.0.1:\(port)" }

  /// Starts a registry. All registries of one `processes` scope serve the same images.
  ///
  /// - Parameters:
  ///   - processes: The scope that owns the server.
  ///   - authentication: The `auth` section of the configuration.
  ///   - certificates: Turns on HTTPS.
  package init(
    in processes: LocalProcesses, authentication: JSONValue? = nil,
    certificates: TestCertificates? = nil
  ) async throws {
    let port = try FreePort.next()
    var settings: JSONValue = [
      "version": "0.1", "http": ["addr": .string("127.0.0.1:\(port)")],
      "storage": ["filesystem": ["rootdirectory": .string(processes.directory + "/images")]],
    ]
    settings["auth"] = authentication
    settings["http"]?["tls"] = certificates.map {
      ["certificate": .string($0.certificatePath), "key": .string($0.keyPath)]
    }
    let path = try processes.newDirectory("registry") + "/config.json"
    try Data(settings.encoded).write(to: URL(filePath: path))
    self.port = port
    process = try await processes.start(
      .init(
        name: "registry", executable: "docker-registry", arguments: ["serve", path],
        installHint: "run `make dependencies`"))
    try await process.line(containing: "listening on")
  }

  /// Pushes an image without layers, and returns its descriptor. `run` is the `config` object.
  @discardableResult
  package func push(
    _ repository: String, tag: String? = nil, run: JSONValue, platform: String = "linux/amd64",
    format: Format = .oci
  ) async throws -> JSONValue {
    let names = platform.split(separator: "/").map { JSONValue.string(String($0)) }
    let configuration: JSONValue = [
      "os": names[0], "architecture": names[1], "config": run,
      "rootfs": ["type": "layers", "diff_ids": []],
    ]
    let blob = Self.descriptor(
      of: configuration,
      type: format == .oci
        ? "application/vnd.oci.image.config.v1+json"
        : "application/vnd.docker.container.image.v1+json")
    let upload = try await send(.POST, "/v2/\(repository)/blobs/uploads/")
    let location = (upload.first(name: "location") ?? "").trimmingPrefix("http://\(address)")
    try await send(.PUT, "\(location)&digest=\(blob["digest"]?.string ?? "")", configuration)
    var descriptor = try await put(
      ["config": blob, "layers": []], in: repository, tag: tag,
      type: format == .oci
        ? "application/vnd.oci.image.manifest.v1+json"
        : "application/vnd.docker.distribution.manifest.v2+json")
    descriptor["platform"] = ["os": names[0], "architecture": names[1]]
    return descriptor
  }

  /// Pushes an index of images that were pushed before, and returns its descriptor.
  @discardableResult
  package func push(
    _ repository: String, tag: String, index: [JSONValue], format: Format = .oci
  ) async throws -> JSONValue {
    try await put(
      ["manifests": .array(index)], in: repository, tag: tag,
      type: format == .oci
        ? "application/vnd.oci.image.index.v1+json"
        : "application/vnd.docker.distribution.manifest.list.v2+json")
  }

  private func put(
    _ fields: JSONValue, in repository: String, tag: String?, type: String
  ) async throws -> JSONValue {
    var manifest = fields
    manifest["schemaVersion"] = 2
    manifest["mediaType"] = .string(type)
    let descriptor = Self.descriptor(of: manifest, type: type)
    let name = tag ?? descriptor["digest"]?.string ?? ""
    try await send(.PUT, "/v2/\(repository)/manifests/\(name)", manifest)
    return descriptor
  }

  private static func descriptor(of content: JSONValue, type: String) -> JSONValue {
    let bytes = content.encoded
    let hash = SHA256.hash(data: bytes).hexString
    return [
      "mediaType": .string(type), "digest": .string("sha256:" + hash),
      "size": .number(String(bytes.count)),
    ]
  }

  private struct Refusal: Error { let response: String }

  /// Sends a request that has to succeed, and returns the response's headers.
  @discardableResult
  private func send(
    _ method: HTTPMethod, _ target: String, _ body: JSONValue? = nil
  ) async throws -> HTTPHeaders {
    let request = HTTPUpstreamRequest(
      method, target,
      headers: ["Content-Type": body?["mediaType"]?.string ?? "application/octet-stream"],
      body: .bytes([ByteBuffer(bytes: body?.encoded ?? [])]))
    return try await withUpstream(port) { upstream in
      let response = try await upstream.send(request)
      let text = String(buffer: try await response.collect(upTo: 1 << 20))
      guard response.status < 300 else { throw Refusal(response: text) }
      return response.headers
    }
  }
}
