include: [process]
metrics:
  chromium_sessions: "Open sessions."
  chromium_sessions_total{end}: "Sessions that have ended. `end` is `left` (the client disconnected), `idle`, `session_timeout`, `connect_timeout`, `crashed` or `shutdown`."
  chromium_queue_length: "Clients queued for a session."
  chromium_queue_wait_seconds: "Time that admitted clients spent in the session queue."
  chromium_start_seconds: "Time from launching a browser to its first response."
  chromium_crashes_total: "Browsers that crashed or failed to start."
  chromium_leaked_processes: "Browser processes that could not be killed. This should be 0."
  chromium_memory_bytes: "Proportional set size (PSS) of all browser processes."
  chromium_session_memory_bytes: "Memory of a session's browser when the session ends."
  chromium_refused_clients_total{reason}: "Rejected requests. `reason` is `queue_full` or `queue_timeout` (429), `unauthorized` (401), `origin` (403), `browser` or `stopping` (503), or `request` (a wrong path or method)."
  chromium_refused_commands_total: "Client commands that the server rejected."
  chromium_refused_connections_total: "Connections that the SSRF filter blocked, from pages or to a context's proxy."
tables:
  Clients:
    columns: [Client, How to connect, Notes]
    rows:
      Playwright: ['`chromium.connect_over_cdp("http://HOST:59222")`', "To read downloads, pass a directory inside `--shared-dir` as `artifacts_dir`."]
      Puppeteer: ['`puppeteer.connect({browserURL: "http://HOST:59222"})`', "Tested by replaying its commands."]
      pyppeteer: ['`connect(browserURL="http://HOST:59222")`', "Uploads need `--shared-dir`."]
      nodriver: ['`start(host="HOST", port=59222)`', "Cannot send a token."]
      pydoll: ['`Chrome().connect("ws://HOST:59222/")`', "Uploads and downloads need `--shared-dir`."]
      Selenium: ['`options.debugger_address = "HOST:59222"`', "Cannot send a token. Uploads need `--shared-dir`. `start_devtools()` does not work, because its connection gets another session. `enable_bidi` fails with \"Failed to initialize BiDi Mapper\"."]
  Endpoints:
    note: Add `?session=NAME`, with 16 to 128 characters, to name a session.
    columns: [Request, Result]
    rows:
      "WebSocket `/`, `/devtools/browser`": "Starts a session."
      "WebSocket `/devtools/browser/ID`": "Joins the session with this ID, or starts it."
      "WebSocket `/devtools/page/ID`": "Connects to one page. An ID from `/json/list` starts a session if necessary."
      "`GET /json/version`": "Returns the browser's version and a WebSocket URL for a new session."
      "`GET /json`, `/json/list`": "Lists the pages of a running named session. Otherwise, returns one placeholder page for a new session."
      "`PUT /json/new?URL`": "Starts a session with this page. It ends unless a client connects within `--connect-timeout`."
      "`GET /json/activate/ID`, `/json/close/ID`": "Activates or closes a page."
      "`GET /json/protocol`": "Describes all commands and events."
      "`GET /healthz`": "On `--monitor-address`. Returns 200 while the process runs."
      "`GET /readyz`": "On `--monitor-address`. Returns 200 while a browser responds, and 503 during shutdown."
      "`GET /metrics`": "On `--monitor-address`. Returns Prometheus metrics."
  WebSocket close codes:
    columns: [Code, Meaning]
    rows:
      "1000": "The client ended the session, or the page was closed."
      "1001": "A session timeout expired, or the server is shutting down. The close reason says which."
      "1002": "The client violated the WebSocket protocol."
      "1003": "The client sent a binary message."
      "1009": "A message exceeded 16 GiB."
      "1011": "The browser crashed or sent an invalid message. Connect again to get a new browser."
