import Foundation
import JSON
import LocalServers
import PodContract
import Testing

@testable import Coordination

/// What released programs kept in Redis or etcd for one key. The README in `Tests/Hooks/Samples`
/// describes the fields.
struct StoredSample: Sendable {
  /// The commits whose stored records every release must open.
  static let commits = ["cbb56f70", "e14582fc"]

  /// A key of the store with its value.
  struct Entry: Sendable, Decodable {
    let key: String
    /// The Redis type.
    let type: String?
    /// One element for a string. For a hash or a sorted set, names alternate with values or scores.
    let value: [String]
  }

  /// The entries at one moment, and what they stand for.
  struct State: Sendable, Decodable {
    let time: Int
    let key: NamespacedKey
    let token: Token
    let holder: RecordedHolder
    let waiter: RecordedHolder?
    let entries: [Entry]
  }

  struct RecordedHolder: Sendable, Decodable {
    let pod: String
    let podUID: String?
    let claimID: String?
    /// As it was stored.
    let text: String

    var value: Holder { get throws { try #require(Holder(parsing: text)) } }

    func expectToBe(_ holder: Holder?) {
      #expect(holder?.pod == pod)
      #expect(holder?.podUID == podUID)
      #expect(holder?.claimID == claimID)
      #expect(holder?.text == text)
    }
  }

  struct PostedNotice: Sendable, Decodable {
    let kind: Notice.Kind
    let key: NamespacedKey
    let podUID: String
    let entry: Entry

    var notice: Notice { Notice(kind, key: key, subject: podUID) }
  }

  /// The `--key-prefix` that the chart has set.
  let keyPrefix: String
  /// After the admission of a Pod, before its sidecar has started.
  let claimed: State
  /// With a running holder and a waiter.
  let held: State
  let notices: [PostedNotice]
  /// The Redis list on which the waiter blocks.
  let wakeupList: String?

  /// Reads the file with the path `name` in the folder of a commit's samples.
  static func file(_ name: String, of commit: String) throws -> JSONValue {
    let path = "\(Repository.root)/Tests/Hooks/Samples/\(commit)/\(name)"
    return try JSONValue(parsing: String(contentsOfFile: path, encoding: .utf8))
  }

  init(_ name: String, of commit: String) throws {
    let file = try Self.file(name, of: commit)
    keyPrefix = try #require(file["keyPrefix"]?.string)
    claimed = try #require(file["claimed"]).decode(State.self)
    held = try #require(file["held"]).decode(State.self)
    notices = try #require(file["notices"]).decode([PostedNotice].self)
    wakeupList = file["wakeupList"]?.string
  }
}
