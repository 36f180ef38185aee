import Core
import ArgumentParser
import FoundationEssentials
import Glibc
import JSON
import LLMProtocols
import ServiceKit

/// The API keys file, as the `keys` commands read and change it.
struct KeysFile: ParsableArguments {
  /// The file's entries as they were written.
  struct Contents {
    var keys: [JSONValue] = []
    var teams = JSONObject()
    var users = JSONObject()
    var defaultTeam: JSONValue?
    /// The hashes of revoked personal keys.
    var revoked: [JSONValue] = []

    /// Changes a field of a user's record, which is created if there is none.
    mutating func set(_ field: String, to value: JSONValue?, for user: String) {
      var record = users[user]?.object ?? JSONObject()
      record[field] = value
      users[user] = .object(record)
    }

    /// A record with nothing but the block goes with it, so that unblocking admits no outsider.
    mutating func unblock(_ user: String) {
      if users[user] == Self.bareBlock {
        users[user] = nil
      } else {
        set("blocked", to: nil, for: user)
      }
    }

    /// Returns the names and patterns whose blocks apply to a user.
    func blocks(of user: String) -> [String] {
      users.members.filter { $0.value["blocked"] == true }.map(\.key).filter { name in
        var list = BlockList()
        list.insert(name)
        return list.contains(user)
      }
    }

    /// Removes a user's record, except for a block.
    mutating func deleteRecord(of user: String) {
      users[user] = users[user]?["blocked"] == true ? Self.bareBlock : nil
    }

    private static let bareBlock: JSONValue = ["blocked": true]

    /// One line for each team, user and key, so that the file is easy to read and to compare.
    var encoded: [UInt8] {
      func text(_ value: JSONValue) -> String { String(decoding: value.encoded, as: UTF8.self) }
      func lines(_ object: JSONObject) -> String {
        object.members.map { "\n  \(text(.string($0.key))): \(text($0.value))" }
          .joined(separator: ",")
      }
      let users = users.members.isEmpty ? "" : "\"users\": {\(lines(users))\n}, "
      let keys = keys.map { "\n  \(text($0))" }.joined(separator: ",")
      let start = defaultTeam.map { "\"default_team\": \(text($0)), " } ?? ""
      let hashes = revoked.map { "\n  \(text($0))" }.joined(separator: ",")
      let end = revoked.isEmpty ? "" : ", \"revoked\": [\(hashes)\n]"
      return Array(
        "{\(start)\"teams\": {\(lines(teams))\n}, \(users)\"keys\": [\(keys)\n]\(end)}\n".utf8)
    }
  }

  @Option("api-keys-file", .string, help: "The keys file.")
  var path = "keys.json"

  /// - Throws: If the file is missing or invalid.
  func read() throws(FatalError) -> (Contents, APIKeys) {
    do {
      let bytes = try SmallFile.read(path, limit: APIKeys.maximumBytes)
      let keys = try APIKeysReader.read(bytes)
      let root = try JSONValue(ConfigurationObject.root(of: bytes))
      var contents = Contents(
        keys: root["keys"]?.array ?? [], teams: root["teams"]?.object ?? JSONObject(),
        defaultTeam: root["default_team"], revoked: root["revoked"]?.array ?? [])
      for member in root["users"]?.object?.members ?? [] {
        let name = UserName.normalized(ConfiguredName.trimmed(member.key))
        guard let earlier = contents.users[name] else {
          contents.users[name] = member.value
          continue
        }
        let merged = keys.users[name] ?? keys.patterns.first { $0.pattern.text == name }?.record
        var record = Self.fields(of: merged ?? APIKeys.User())
        if earlier["blocked"] == true || member.value["blocked"] == true {
          record["blocked"] = true
        }
        contents.users[name] = .object(record)
      }
      // A user keeps the team that a key has named when that key is revoked.
      for key in keys.all where contents.keys[key.entryNumber - 1]["team"] != nil {
        contents.set("team", to: keys.users[key.owner]?.team.map(JSONValue.string), for: key.owner)
        contents.keys[key.entryNumber - 1]["team"] = nil
      }
      return (contents, keys)
    } catch {
      throw FatalError("the keys file \(path) cannot be used: \(error)")
    }
  }

  /// Replaces or creates the file atomically, unless the result is invalid. Concurrent edits take
  /// turns.
  func edit(_ change: (inout Contents, [APIKey]) throws -> Void) throws {
    let url = URL(filePath: path).resolvingSymlinksInPath()
    // A lock on the file itself would end with its replacement.
    let directory = open(url.deletingLastPathComponent().path, O_RDONLY | O_CLOEXEC)
    defer { close(directory) }
    guard directory >= 0, flock(directory, LOCK_EX) == 0 else {
      throw FatalError("the directory of \(path) cannot be locked: \(SystemError.text(errno))")
    }
    let before = FileStamp(path) == nil ? nil : try read()
    var contents = before?.0 ?? Contents()
    try change(&contents, before?.1.all ?? [])
    do {
      _ = try APIKeysReader.read(contents.encoded)
      try Self.replace(url.path, with: contents.encoded)
    } catch {
      throw FatalError("\(path) was not changed: \(error)")
    }
  }

  private static func fields(of user: APIKeys.User) -> JSONObject {
    let limits = user.limits
    var record = JSONObject()
    record["team"] = user.team.map(JSONValue.string)
    record["budget"] = limits.budget.map { .number($0.description) }
    record["budget_period"] = limits.period.map { .string($0.rawValue) }
    record["models"] = limits.models.map { .array($0.map { .string($0.text) }) }
    record["tools"] = limits.tools.map {
      .array($0.map(\.description).sorted().map(JSONValue.string))
    }
    return record
  }

  /// Keeps the mode and, where that is permitted, the owner. Foundation's atomic write keeps neither.
  private static func replace(_ path: String, with bytes: [UInt8]) throws(FatalError) {
    let temporary = "\(path).\(RandomID().text)"
    let file = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o644)
    defer {
      close(file)
      unlink(temporary)
    }
    var old = stat()
    if file >= 0, stat(path, &old) == 0 {
      _ = fchown(file, old.st_uid, old.st_gid)
      fchmod(file, old.st_mode)
    }
    guard file >= 0, StandardStream.write(String(decoding: bytes, as: UTF8.self), to: file),
      fsync(file) == 0, rename(temporary, path) == 0
    else { throw FatalError(SystemError.text(errno)) }
  }
}
