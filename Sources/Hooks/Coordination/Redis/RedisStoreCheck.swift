import Redis

/// Checks whether a Redis server can keep locks or semaphore permits, without changing any data.
///
/// The probe is a script that declares the same kinds of keys as the Lua scripts of the lock store
/// or semaphore store and runs a conditional write on a key that never exists. The server refuses
/// it for the same reasons as a real write. Otherwise it stores nothing and appends nothing to its
/// log.
struct RedisStoreCheck: Sendable {
  private let contents: String
  private let keyPrefix: String
  private let keys: [String]
  /// Every command that the store sends or that its scripts call, in lower case.
  private let commands: [String]
  private let script: RedisScript

  static func locks(keyPrefix: String) -> RedisStoreCheck {
    let keys = RedlockKeys(prefix: keyPrefix, key: .probe)
    return RedisStoreCheck(
      contents: "locks and fencing counters", keyPrefix: keyPrefix,
      keys: [keys.lock, keys.fencingCounter] + keys.waitQueue.all,
      scripts: RedlockScripts.all, essentialCommands: "exists get incr pexpire set",
      write: "'SET', KEYS[1], '', 'XX'")
  }

  static func permits(keyPrefix: String) -> RedisStoreCheck {
    RedisStoreCheck(
      contents: "permits", keyPrefix: keyPrefix,
      keys: RedisSemaphoreKeys(prefix: keyPrefix, key: .probe).all,
      scripts: RedisSemaphoreScripts.all,
      essentialCommands: "exists hget hlen hmget hset llen lpop pexpire pttl rpush time zadd zcard"
        + " zcount zrange zrangebyscore",
      write: "'ZADD', KEYS[2], 'XX', 0, ''")
  }

  /// - Parameters:
  ///   - contents: What the store keeps, for messages.
  ///   - essentialCommands: The commands that every grant needs, separated by spaces.
  ///   - write: The Lua arguments of a write command that does nothing if its key is missing.
  private init(
    contents: String, keyPrefix: String, keys: [String], scripts: [RedisScript],
    essentialCommands: String, write: String
  ) {
    let commands = Set(scripts.flatMap(\.calledCommands) + ["blpop", "ping", "scan"]).sorted()
    self.contents = contents
    self.keyPrefix = keyPrefix
    self.keys = keys
    self.commands = commands
    // Returns the denied commands as ACL rules, in an error if one of them is essential.
    // Redis 6 has no `acl_check_cmd`. Redis 8 wants the right number of arguments for it.
    script = RedisScript(
      name: "probe",
      source: """
        local function allowed(command)
          if not rawget(redis, 'acl_check_cmd') then return true end
          for count = 3, 0, -1 do
            local valid, result = pcall(
              redis.acl_check_cmd, command, unpack({KEYS[1], KEYS[1], KEYS[1]}, 1, count))
            if valid then return result end
          end
          return false
        end
        local denied, fatal = {}, false
        for command in string.gmatch('\(commands.joined(separator: " "))', '%S+') do
          if not allowed(command) then
            denied[#denied + 1] = '+' .. command
            fatal = fatal or string.find(' \(essentialCommands) ', ' ' .. command .. ' ', 1, true)
          end
        end
        if fatal then return redis.error_reply('NOCOMMAND ' .. table.concat(denied, ' ')) end
        redis.call(\(write))
        return table.concat(denied, ' ')
        """)
  }

  /// Succeeds if the server accepts the store's writes.
  ///
  /// - Throws: An error that says what to change, if the server refused for a known reason.
  func probe(_ node: RedisNode, timeout: Duration) async throws(RedisError) {
    do throws(RedisError) {
      _ = try await node.run(script, keys, [], timeout)
    } catch {
      guard let problem = problem(causing: error) else { throw error }
      throw RedisError(error.kind, address: error.address, problem)
    }
  }

  /// Returns the server's problems. The requests are not counted in the store's metrics.
  ///
  /// - Parameters:
  ///   - needsUptime: Whether a server that can lose data must tell when it has started.
  ///   - timeout: The limit for each request. The first timeout ends the check.
  func findings(of node: RedisNode, needsUptime: Bool = false, timeout: Duration) async
    -> [StoreFinding]
  {
    var rejection: String?
    var warnings: [String] = []
    do throws(RedisError) {
      // The store needs both EVAL and EVALSHA.
      _ = try await node.client.send(
        script.evalCommand(keys: keys, arguments: []), timeout: timeout)
      let denied =
        try await node.client.evaluate(script, keys: keys, arguments: [], timeout: timeout).string
        ?? ""
      if !denied.isEmpty {
        warnings.append(
          "some commands that the hook uses are denied or renamed: grant the ACL user \(denied)")
      }
    } catch {
      rejection = problem(causing: error)
      if rejection == nil { return [.unreachable(node.address)] }
    }
    var findings = rejection.map { [StoreFinding(.unusable, server: node.address, $0)] } ?? []
    do throws(RedisError) {
      let settings = try await RedisServerSettings(readFrom: node.client, timeout: timeout)
      if settings.hasReplicas {
        warnings.append(
          "it has replicas, and a failover may lose \(contents): use a server without")
      }
      warnings += settings.dataLossWarnings(for: contents)
      if needsUptime, !settings.isDurable, settings.runID == RedisServerSettings.unknownRunID {
        let problem = "it may lose locks in a restart, and hides its uptime: allow INFO"
        findings.append(StoreFinding(.unusable, server: node.address, problem))
      }
    } catch {
      // Some proxies close the connection on INFO, although the probe succeeds.
      if rejection == nil {
        warnings.append(
          "its settings could not be checked: allow INFO, or verify that maxmemory-policy is"
            + " noeviction")
      }
    }
    return findings + warnings.map { StoreFinding(.unsafe, server: node.address, $0) }
  }

  /// Explains why the server refused the probe or the connection. Returns nil if it is unavailable.
  private func problem(causing error: RedisError) -> String? {
    let rejection = (error.cause as? RedisError) ?? error
    if rejection.kind == .configuration { return rejection.message }
    guard case .server(let code) = rejection.kind, code != "LOADING", code != "BUSY" else {
      return nil
    }
    return "\(advice(for: rejection.message)) (\(rejection.message))"
  }

  /// Matches on the text, because Redis 6 gives every error inside a script the code `ERR`.
  private func advice(for message: String) -> String {
    func mentions(_ phrases: String...) -> Bool { phrases.contains { message.contains($0) } }
    if mentions("unknown command", "a Sentinel") {
      return "it does not run Lua scripts: enable EVAL and EVALSHA, and use the address of a"
        + " Redis server, not of a Sentinel"
    }
    if mentions("CROSSSLOT", "CLUSTERDOWN", "MOVED", "cluster mode") {
      return "it is in cluster mode, which is not supported: use a standalone server"
        + " (cluster-enabled no)"
    }
    if mentions("DB index") {
      return "it has no database with this number: correct the address or raise `databases`; if it"
        + " is in cluster mode, set cluster-enabled no"
    }
    if mentions("promoted from a replica") {
      return "a failover may have lost its locks: use independent servers without replicas"
        + ", or detach this one's and restart it without dump.rdb after all locks have expired"
    }
    if mentions("READONLY", "MASTERDOWN", "a replica") {
      return
        "it is a replica: use the address of a primary, and for locks one that never fails over"
    }
    if mentions("OOM command") {
      return "it is out of memory and refuses writes: raise maxmemory or delete other data"
    }
    if mentions("MISCONF") {
      return "it cannot save to its disk and refuses writes: free disk space, or fix the"
        + " permissions of its data directory"
    }
    if mentions("NOREPLICAS") {
      return "it has too few replicas and refuses writes: set min-replicas-to-write 0"
    }
    if mentions("WRONGPASS", "NOAUTH", "AUTH was refused") {
      return "it rejects the login: set REDIS_USERNAME and REDIS_PASSWORD to those of an enabled"
        + " user"
    }
    if mentions("NOCOMMAND") {
      return "commands that the hook needs are denied or renamed: grant them to the ACL user"
    }
    if mentions("permissions to access") {
      return "the ACL user may not read and write the hook's keys: grant it ~\(keyPrefix)*"
    }
    if mentions("NOPERM", "ACL failure", "can't run this command") {
      let rules = (["eval", "evalsha", "select"] + commands).map { "+\($0)" }
      return "the ACL user may not run the hook's scripts or commands: grant it "
        + rules.joined(separator: " ")
    }
    return "it refuses the hook's requests"
  }
}

extension RedisScript {
  /// The commands that the source passes to `redis.call`, in lower case.
  fileprivate var calledCommands: [String] {
    let marker: String = "redis.call("
    let calls: [Substring] = source.split(separator: marker, omittingEmptySubsequences: false)
    return calls.dropFirst().map { call in
      call.drop(while: { !$0.isLetter }).prefix(while: { $0.isLetter }).lowercased()
    }
  }
}
