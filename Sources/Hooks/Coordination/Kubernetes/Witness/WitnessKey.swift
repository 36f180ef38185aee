import Core
import Crypto
import FoundationEssentials
import Glibc
import PodContract
import ServiceKit

/// The secret that makes a replica one particular ``Witness``. It is kept in a file, so that it
/// outlasts a restart of the container.
struct WitnessKey: Sendable {
  private static let secretBytes = 64

  /// The hash by which Leases name the witness.
  let id: String
  private let secret: SymmetricKey
  private let directory: String

  private static func path(in directory: String) -> String { "\(directory)/witness-key" }

  /// Reads the key in `directory`, or creates one.
  ///
  /// - Parameter bootID: Tickets are valid only in this boot of the machine. The ID outlasts it.
  /// - Throws: If there is none and the directory is not writable.
  init(directory: String, bootID: String? = nil) throws(FatalError) {
    let path = Self.path(in: directory)
    var text = (try? String(contentsOfFile: path, encoding: .utf8)) ?? ""
    // A power failure can leave an empty file.
    if text.utf8.count != Self.secretBytes {
      text = Token.random().text + Token.random().text
      do {
        try text.write(toFile: path, atomically: true, encoding: .utf8)
      } catch {
        throw FatalError("\(path) cannot be written: --state-directory needs a writable directory")
      }
    }
    id = Token(text).publicID
    secret = SymmetricKey(data: Array((text + (bootID ?? "")).utf8))
    self.directory = directory
  }

  /// Returns the ticket and its HMAC (RFC 2104), as text that fits in an HTTP header.
  func sign(_ ticket: WitnessTicket) -> String {
    let content = Array("\(ticket.tokenID) \(ticket.podUID) \(ticket.key)".utf8)
    let code = HMAC<SHA256>.authenticationCode(for: content, using: secret)
    return "\(Base64URL.encode(content)).\(Base64URL.encode(code))"
  }

  /// Returns nil unless this key has signed the text.
  func verify(_ text: String) -> WitnessTicket? {
    let parts = text.split(separator: ".", maxSplits: 1).map(Base64URL.decode)
    guard parts.count == 2, let content = parts[0], let code = parts[1],
      HMAC<SHA256>.isValidAuthenticationCode(code, authenticating: content, using: secret)
    else { return nil }
    let fields = content.split(separator: UInt8(ascii: " "), maxSplits: 2)
      .map { String(decoding: $0, as: UTF8.self) }
    guard fields.count == 3, let key = NamespacedKey(parsing: fields[2]) else { return nil }
    return WitnessTicket(key: key, podUID: fields[1], tokenID: fields[0])
  }

  /// Removes the file.
  ///
  /// - Returns: Whether it is certain not to return, even after a power failure.
  func erase() -> Bool {
    guard unlink(Self.path(in: directory)) == 0 else { return false }
    let descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard descriptor >= 0 else { return false }
    defer { close(descriptor) }
    return fsync(descriptor) == 0
  }
}
