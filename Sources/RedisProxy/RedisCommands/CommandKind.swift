/// How a Redis command affects its connection, which determines whether the proxy can send it over
/// a connection that other clients share.
package enum CommandKind: Hashable, Sendable {
  /// Has one reply and leaves no state on the connection.
  case plain
  /// May block its connection.
  case blocking
  /// Blocks only if it has the `BLOCK` argument.
  case optionallyBlocking
  /// `WAIT` and `WAITAOF`, which wait until the connection's earlier writes are replicated.
  case waitForReplicas
  case transaction(TransactionCommand)
  /// Changes the connection's mode permanently, as `SUBSCRIBE` and `MONITOR` do.
  case changesMode
  /// `SCRIPT` and `FUNCTION`: plain, unless the subcommand is urgent or changes the connection.
  case script
  /// Ends a script, a pause or the server, so it must not queue behind other clients' commands.
  case urgent
  /// Lists, closes or unblocks clients: see `ClientAdminCommand`.
  case clientAdmin
  /// Changes or reads the client's settings: see `ClientSession`.
  case session(SessionCommand)
  /// Would turn the connection into a replica's.
  case replication
  /// `POST` or `Host:`. Redis treats these as a cross-protocol attack and disconnects.
  case httpRequest

  /// Classifies the commands whose effect on the connection the server's flags do not show.
  package init?(special name: String) {
    switch name {
    case "multi": self = .transaction(.multi)
    case "exec": self = .transaction(.exec)
    case "discard": self = .transaction(.discard)
    case "watch": self = .transaction(.watch)
    case "unwatch": self = .transaction(.unwatch)
    case "auth": self = .session(.auth)
    case "hello": self = .session(.hello)
    case "client": self = .session(.client)
    case "select": self = .session(.select)
    case "reset": self = .session(.reset)
    case "quit": self = .session(.quit)
    case "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe",
      "monitor", "readonly", "readwrite", "asking":
      self = .changesMode
    case "xread", "xreadgroup": self = .optionallyBlocking
    case "wait", "waitaof": self = .waitForReplicas
    case "sync", "psync", "replconf": self = .replication
    case "script", "function": self = .script
    case "shutdown": self = .urgent
    case "post", "host:": self = .httpRequest
    default: return nil
    }
  }

  /// Classifies a command, by its subcommand where that matters. The initializers below describe
  /// the parameters.
  package init(
    _ entry: CommandInfo, _ words: @autoclosure () -> CommandArguments,
    isComplete: Bool = true, handlesSetInfo: @autoclosure () -> Bool
  ) {
    switch entry.kind {
    case .script: self.init(script: words(), isComplete: isComplete)
    case .session(.client) where isComplete:
      self.init(client: words(), handlesSetInfo: handlesSetInfo())
    default: self = entry.kind
    }
  }

  /// Classifies `SCRIPT` or `FUNCTION` by its subcommand.
  ///
  /// - Parameter isComplete: False for a large command, whose subcommand may not have arrived.
  package init(script words: CommandArguments, isComplete: Bool) {
    let mayDebug = words.has("DEBUG", at: 1) || (!isComplete && words.count < 2)
    if words.has("KILL", at: 1) || words.has("STATS", at: 1) {
      self = .urgent
    } else {
      self = mayDebug && !words.has("NO", at: 2) ? .changesMode : .script
    }
  }

  /// Classifies `CLIENT` by its subcommand. One that is unknown or leaves state is `changesMode`.
  ///
  /// - Parameter handlesSetInfo: Whether the proxy replies to `CLIENT SETINFO` itself.
  package init(client words: CommandArguments, handlesSetInfo: Bool) {
    switch (words[1]?.uppercased() ?? "", words.count) {
    case ("ID", 2), ("GETNAME", 2), ("SETNAME", 3), ("REPLY", 3): self = .session(.client)
    case ("INFO", 2), ("LIST", _), ("KILL", 3...), ("UNBLOCK", 3...): self = .clientAdmin
    case ("UNPAUSE", _): self = .urgent
    case ("SETINFO", 4): self = handlesSetInfo ? .session(.client) : .plain
    case ("TRACKING", 3...): self = words.has("ON", at: 2) ? .changesMode : .plain
    case ("NO-EVICT", 3), ("NO-TOUCH", 3): self = .changesMode
    // Optional per-connection state of newer servers, which the proxy reports as unknown.
    case ("MAINT_NOTIFICATIONS", _), ("CAPA", _), ("IMPORT-SOURCE", _): self = .session(.client)
    case ("", _), ("HELP", _), ("KILL", _), ("PAUSE", _), ("CACHING", _), ("GETREDIR", _),
      ("TRACKINGINFO", _):
      self = .plain
    // The wrong number of arguments, which the server reports.
    case ("ID", _), ("GETNAME", _), ("SETNAME", _), ("INFO", _), ("REPLY", _), ("UNBLOCK", _),
      ("SETINFO", _), ("TRACKING", _), ("NO-EVICT", _), ("NO-TOUCH", _):
      self = .plain
    default: self = .changesMode
    }
  }
}

/// The commands that start or end a transaction.
package enum TransactionCommand: Hashable, Sendable {
  case multi, exec, discard, watch, unwatch
}

/// The commands that the proxy handles itself.
package enum SessionCommand: Hashable, Sendable {
  case auth, hello, client, select, reset, quit
}
