import JSON

@testable import ImageRegistry

/// What is kept from a registry or a pull secret is bounded, and safe to put into a request.
///
/// The input is used as an image's document, as a `WWW-Authenticate` header and as a keyring.
enum RegistryTarget {
  private static let maximumCommandBytes = 16 << 10
  private static let maximumHeaderBytes = 4096

  static func run(_ input: [UInt8]) throws -> Bool {
    let isDocument = try checkDocument(input)
    let isChallenge = try checkChallenges(String(decoding: input, as: UTF8.self))
    let isKeyring = try checkKeyring(input)
    return isDocument || isChallenge || isKeyring
  }

  // MARK: - Documents

  private static func checkDocument(_ input: [UInt8]) throws -> Bool {
    guard let document = try? ImageDocument(parsing: input) else { return false }
    switch document {
    case .index(let index):
      try require(index.entries.count <= ImageIndex.maximumEntries, "an index is bounded")
      let digests = index.manifests(for: nil)
      try require(digests.count <= 2, "an index leads to at most two manifests")
      for digest in digests { try check(digest: digest) }
    case .manifest(let digest): try check(digest: digest)
    case .configuration(let configuration): try check(configuration: configuration)
    }
    return true
  }

  private static func check(digest: ContentDigest) throws {
    let bytes = [UInt8](digest.description.utf8)
    let allowed = [UInt8]("sh:0123456789abcdef".utf8)
    try require(bytes.count == 71 || bytes.count == 135, "a digest has the length of its hash")
    try require(bytes.allSatisfy { allowed.contains($0) }, "a digest is safe in a URL's path")
  }

  private static func check(configuration: ImageConfiguration) throws {
    try require(configuration.entrypoint.count <= 256, "the entrypoint is bounded")
    try require(configuration.arguments.count <= 256, "the arguments are bounded")
    let signal: String = configuration.stopSignal ?? ""
    var size = signal.utf8.count
    for word in configuration.entrypoint + configuration.arguments { size += word.utf8.count }
    try require(size <= maximumCommandBytes, "the command is bounded")

    let entrypoint = JSONValue.array(configuration.entrypoint.map { JSONValue.string($0) })
    let arguments = JSONValue.array(configuration.arguments.map { JSONValue.string($0) })
    let fields: JSONValue = [
      "Entrypoint": entrypoint, "Cmd": arguments, "StopSignal": JSONValue.string(signal),
    ]
    let document: JSONValue = ["rootfs": true, "config": fields]
    let encoded = document.encoded
    // Escapes can make the command longer than it was.
    guard encoded.count <= maximumCommandBytes else { return }
    guard case .configuration(let reread) = try ImageDocument(parsing: encoded) else {
      throw Violation(description: "expected that a configuration stays a configuration")
    }
    try require(reread == configuration, "a configuration survives encoding")
  }

  // MARK: - Challenges

  private static func checkChallenges(_ header: String) throws -> Bool {
    let challenges = AuthenticationChallenge.parse(header)
    if header.utf8.count >= maximumHeaderBytes {
      let longer = AuthenticationChallenge.parse(header + ", Basic")
      try require(longer == challenges, "only the start of a long header is read")
    }
    var encoded: [UInt8] = []
    for challenge in challenges {
      try require(challenge.scheme == challenge.scheme.lowercased(), "a scheme is in lower case")
      encoded.append(contentsOf: ", \(challenge.scheme) ".utf8)
      for (name, value) in challenge.parameters {
        encoded.append(contentsOf: "\(name)=\"".utf8)
        for byte in value.utf8 {
          if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") {
            encoded.append(UInt8(ascii: "\\"))
          }
          encoded.append(byte)
        }
        encoded.append(contentsOf: "\",".utf8)
      }
    }
    if encoded.count <= maximumHeaderBytes {
      let reread = AuthenticationChallenge.parse(String(decoding: encoded, as: UTF8.self))
      try require(reread == challenges, "challenges survive encoding")
    }
    return challenges.contains { !$0.parameters.isEmpty }
  }

  // MARK: - Keyrings

  private static func checkKeyring(_ input: [UInt8]) throws -> Bool {
    guard let keyring = try? RegistryKeyring(parsing: input) else { return false }
    var doubled = keyring
    doubled.append(keyring)
    var hasMatch = false
    for registry in ["docker.io", "eu.example.com", "example.com:5000"] {
      let values = keyring.authorizations(registry: registry, repository: "team/app")
      try require(values.count <= 4, "at most four passwords are tried")
      for value in values {
        try require(value.utf8.count <= 22 << 10, "a password is bounded")
        try require(value.utf8.allSatisfy { $0 >= 0x20 && $0 < 0x7f }, "a header is printable")
        hasMatch = true
      }
      let more = doubled.authorizations(registry: registry, repository: "team/app")
      try require(more.starts(with: values), "appended entries are tried last")
    }
    // Without a glob or an escape, an entry has to spell out its registry, which needs a tilde here.
    let special = [UInt8]("*?[\\~".utf8)
    if !input.contains(where: { special.contains($0) }) {
      let leaked = keyring.authorizations(registry: "~.example.com", repository: "team/app")
      try require(leaked.isEmpty, "a password goes only to a registry that its entry names")
    }
    return hasMatch
  }
}
