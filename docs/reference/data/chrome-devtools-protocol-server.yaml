include: [process]
metrics:
  chromium_sessions: "now"
  chromium_sessions_total{end}: "that have ended: `left`, `idle`, `session_timeout`, `connect_timeout`, `crashed`, `shutdown`"
  chromium_queue_length: "Clients queued for a session."
  chromium_queue_wait_seconds: "Time that clients spent in the session queue."
  chromium_start_seconds: "from the start of a browser until it answers"
  chromium_crashes_total: "browsers that ended by themselves"
  chromium_leaked_processes: "that could not be killed; must stay 0"
  chromium_memory_bytes: "Proportional set size (PSS) of all browser processes."
  chromium_session_memory_bytes: "Memory of a session's browser at the end of the session (--isolation browser)."
  chromium_refused_clients_total{reason}: "requests and handshakes that got nothing: `queue_full` and `queue_timeout` (429), `unauthorized` (401), `origin` (403), `browser` (none, or it failed) and `stopping` (503), `request` (a wrong path or method)"
  chromium_refused_commands_total: "Client commands that the server rejected."
  chromium_refused_connections_total: "Connections from pages that the SSRF filter blocked."
