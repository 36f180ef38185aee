include: [process]
metrics:
  tcp_connections{peer}: "Open connections. `peer` is `client`, `primary` or `replica`."
  tcp_idle_connections{peer}: "Clients without a command in flight, and idle dedicated connections to servers."
  redis_commands_total{cmd,upstream}: "Commands by name. `upstream` is where they ran: `primary`, `replica` or `proxy`."
  redis_command_duration_seconds{upstream}: "Time from a command's arrival to the server's reply."
  redis_pending_commands{upstream}: "Commands on shared connections that have no reply yet."
  redis_pinned_clients: "Clients with a dedicated connection."
  redis_pins_total: "Times a client got a dedicated connection."
  redis_pool_waits_total: "Times a client waited for a shared connection."
  redis_connects_total: "Server connections opened."
  redis_connect_failures_total: "Failed attempts to connect to a server."
  redis_waiting_clients{for}: "Waiting clients. `for` is `admission` (at `--max-connections`), `shared` (a shared connection), `own` (a dedicated connection) or `session` (a login or a connection cleanup)."
  redis_clients_refused_total{reason}: "Clients that were rejected or failed to log in. `reason` is `client_limit` (`--max-connections`), `unreachable`, `server_full` (Redis's `maxclients`), `credentials` or `server` (another Redis error)."
  redis_commands_refused_total{reason}: "Commands that were not sent because no connection was available. The reasons are those of `redis_clients_refused_total`."
  redis_commands_lost_total: "Commands whose connection was lost before the reply. They may have been executed."
  redis_replica_fallbacks_total: "Reads sent to the primary because no replica was available."
  redis_role_lookups_total: "Times the proxy checked the servers' roles after an error such as `READONLY`."
  redis_primary_changes_total: "Times the proxy switched to another primary. Each worker thread counts separately."
  redis_reads_retried_total: "Reads sent again after their replica was lost."
  redis_slow_clients_total: "Clients disconnected because they did not read their replies."
  certificate_expiry_timestamp_seconds: "When the certificate in `--cert-dir` expires, in seconds since 1970."
  certificate_reloads_total: "Certificates reloaded after a change."
  certificate_reload_failures_total: "Certificate reloads that failed."
tables:
  Endpoints:
    note: These are served on `--monitor-address`.
    columns: [Path, Response]
    rows:
      "`/healthz`": "200 while the process runs."
      "`/readyz`": "200 while the primary is usable, or with `--reader-routing` a replica. On a cluster, while any primary is. 503 during shutdown, while Redis rejects the proxy's credentials, and if the address has only ever led to a replica."
      "`/metrics`": "Prometheus metrics."
  Command routing:
    note: A dedicated connection serves one client at a time, and counts against Redis's `maxclients`.
    columns: [Commands, Connection]
    rows:
      Read-only commands: "Shared. They go to a replica if `--reader-routing` is set."
      "`SCAN` and its variants, `EVALSHA_RO`, `TOUCH`, `OBJECT`": "Shared, to the primary."
      "Writes, `EVAL`, unknown commands": "Shared, to the primary."
      "`MULTI`, `WATCH`": "Dedicated until the transaction ends."
      "Blocking commands, `WAIT`, commands over 64 KiB": "Dedicated for that command. A large command that has already arrived completely can use a shared connection."
      "`SUBSCRIBE` and its variants, `MONITOR`, `CLIENT TRACKING`": "Dedicated until `RESET` or disconnection."
      "`SELECT`, `AUTH`, `HELLO`": "Checked by Redis. Only clients with the same user, database and protocol version share a connection."
      "`CLIENT ID`, `GETNAME`, `SETNAME`, `SETINFO`, `REPLY`, and `RESET`, `QUIT`": "None. The proxy replies itself."
  Commands on a cluster:
    note: A command that is not listed goes to the node of its keys, or to the node of slot 0 if it has none.
    columns: [Commands, Behaviour]
    rows:
      "`MGET`, `MSET`, `DEL`, `UNLINK`, `EXISTS`, `TOUCH`": "Split by slot. If one part fails and others have run, the error says so."
      "Other commands with keys in several slots, such as `MSETEX`": "Refused with `CROSSSLOT`."
      "`DBSIZE`, `KEYS`, `RANDOMKEY`, `FLUSHALL`, `FLUSHDB`, and changes of scripts and functions": "Sent to all shards that own a slot."
      "Other commands that the server marks for all shards": "Sent to all shards if their replies can be combined, as for `SLOWLOG`. Otherwise refused, as are `MEMORY STATS` and `LATENCY LATEST`."
      "`PUBLISH`, `SUBSCRIBE`": "They use the node of slot 0, and subscriptions follow that slot. `PUBLISH` does not count a connection that also has shard channels elsewhere. `PUBSUB` covers all shards."
      "Scripts that look for keys": "A script sees one node. It is refused if its source calls `KEYS`, `SCAN`, `RANDOMKEY`, `DBSIZE`, `FLUSHDB` or `FLUSHALL` by a quoted name. A script, but not a function, may use the first two if its first key and its patterns share a hash tag. The proxy does not run the script, so two kinds give one shard's result unnoticed: one that computes the command's name or renames `redis.call`, and one that is called with a tagged key and builds an untagged pattern in a variable."
      "`EVALSHA`, `SCRIPT EXISTS`": "A script counts as loaded only once this proxy has seen its source. Until then the reply is `NOSCRIPT`, on which client libraries load it. Inside `MULTI`, the other commands still run, so load a script first, as redis-py does."
      "`PSUBSCRIBE`": "A pattern that could match a keyspace notification is refused, such as `*` or `*:hset`. Begin it with fixed text."
      "Scripts": "One that returns the exact text of a redirection or of `CLUSTERDOWN` runs again."
      "`SCAN`": "Goes through the shards in turn, and starts again when slots or primaries change. It can miss keys of a slot that is still migrating when it ends. Cursors stay below 2^53, which allows for 134 million keys in one slot."
      "`MULTI`, `WATCH`": "All keys must be in one slot. An ACL's refusal of a queued command comes with `EXEC`. If watched keys move, `EXEC` replies as if they had changed."
      "`SSUBSCRIBE`": "All shard channels of a connection must be on one node. The client is disconnected when they move."
      "Reads with `--reader-routing`": "A replica does not know of a migration, so it reports a key that has just moved as missing."
      "`INFO`, `HELLO`, `CLUSTER`": "They reply as one node would without cluster support. `INFO` counts keys only if `keyspace` is named, and then covers all shards."
      "`WAIT`, `MONITOR`, `CLIENT TRACKING`, keyspace notifications, and administration such as `CONFIG SET`": "Refused, because one node cannot answer for all."
      "Any command": "Commands and replies are buffered whole, within `--max-reply-buffer-bytes`."
  Differences from Redis:
    columns: [Command, Behaviour through the proxy]
    rows:
      Any command: "At most 1,048,576 arguments of 512 MB each. Bulk strings must end in CR LF."
      "`AUTH`": "User names and passwords must be UTF-8."
      "`CLIENT CAPA`, `IMPORT-SOURCE`, `MAINT_NOTIFICATIONS`": "Not supported."
      "`CLIENT ID`, `INFO`, `LIST`": "After `SUBSCRIBE`, `MONITOR` or `CLIENT TRACKING`, they show the server's view, including a different ID."
      "`CLIENT LIST`": "Shows clients of other proxies only while they block or subscribe. Buffer sizes and counters are 0, or those of a pooled connection."
      "`CLIENT PAUSE WRITE`": "Can also delay reads that share a connection with a paused write. After a write, it delays `WAIT`, `SUBSCRIBE`, `MONITOR` and `CLIENT TRACKING`."
      "`CLIENT TRACKING … REDIRECT`": "The target gets a dedicated connection. `CLIENT GETREDIR` shows that connection's ID."
      "`MONITOR`": "While it runs, this proxy sends all reads to the primary. The output includes the proxy's own commands."
      "`SCRIPT KILL`": "Goes to the primary, so it does not stop a read-only script on a replica."
      "`SYNC`, `PSYNC`, `REPLCONF`": "Not supported. Connect replicas directly to the primary."
      "`WAIT`": "The proxy first sends `SPUBLISH redis-proxy-barrier`. If that is not allowed, it uses a temporary key, as for `WAITAOF`."
      "`WAITAOF`": "The proxy first sets and deletes the key `KEY:redis-proxy-barrier:NUMBER`, where `KEY` is a key that the client wrote."
      "`WAIT` or `WAITAOF` inside `MULTI`": "Reports 0 after writes on other connections. The ACL must allow `EXISTS`, or `EVAL` for `WAITAOF`."
