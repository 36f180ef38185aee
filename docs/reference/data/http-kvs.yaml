include: [process]
metrics:
  kvs_requests_total{method,status}: "Requests by method and status class, such as `2xx`. The status `none` is an aborted response. The method `other` includes malformed requests."
  kvs_request_duration_seconds{method}: "Time from receiving the request headers to the end of the response."
  kvs_received_bytes_total: "Request body bytes received."
  kvs_sent_bytes_total: "Response body bytes sent."
  kvs_requests_in_flight: "Requests whose response is not complete yet."
  kvs_connections: "Open client connections."
  kvs_store_errors_total{kind}: "Failed store operations: `full` (no space), `denied` (access refused), `unavailable` (no response), `busy` (throttling or contention), `corrupt` (invalid data), `format` (data of a newer release) or `cancelled` (client disconnect or shutdown)."
  kvs_evictions_total: "Values evicted to stay within `--max-store-bytes` or `--max-cache-bytes`, or because the disk was full."
  kvs_action_reads_total{result}: "Reads of Bazel's actions below a `--build-cache-prefix`: `hit`, or `miss` if the action or one of its outputs is missing."
  kvs_cache_reads_total{result}: "Reads with `--cache-dir`: `hit` (served without asking the bucket), `revalidated` (served after the bucket confirmed the copy) or `miss`."
  kvs_cache_errors_total: "Failed operations on `--cache-dir`. The reads were served from the bucket."
  kvs_tokens_file_errors_total: "Failed reloads of the tokens file."
tables:
  Requests:
    note: "A key is the percent-decoded path, with up to 1024 bytes of UTF-8. NUL and the segments `.` and `..` are invalid. `healthz`, `readyz` and the prefixes `.kvslocks` and `.http-kvs` are reserved."
    columns: [Request, Meaning]
    rows:
      "GET /KEY": "Reads a value. `HEAD` returns only its headers. Supports one `Range`, and conditional headers."
      "POST /KEY": "Writes a value, as does `PUT`. Supports `If-Match`, `If-None-Match: *`, `x-kvs-ttl`, `X-OC-Mtime` (the modification time for `PROPFIND`, and in the JSON listings of a directory store), `x-artifact-tag` (Turborepo's signature, which reads return), `Content-MD5`, and `Content-Digest`, `Repr-Digest` or `Digest` with `sha-256`, `sha-512`, `sha` or `md5`. A value without a `Content-Type`, or with curl's default `application/x-www-form-urlencoded`, is served as `application/octet-stream`."
      "DELETE /KEY": "Deletes a value. Supports `If-Match`. A missing key returns 404."
      "DELETE /DIRECTORY/": "Deletes all keys with this prefix, up to 100,000, unless one is locked. It also needs the right `list`. If a non-empty value has this name too, the request is refused, and `If-Match: *` deletes that value. `DELETE /` is refused."
      "COPY, MOVE": "Copies or moves a value, or a directory of up to 100,000 keys, to `Destination`. Supports `Overwrite`, and `If-Match` for a value. A directory also needs the right `list`. A directory is merged into an existing one, and a value does not replace a directory."
      "GET /?prefix=&limit=&after=&delimiter=": "Lists keys as JSON. `limit` defaults to 100, up to 1000. `delimiter` groups keys into `prefixes`. Pass the response's `next` as `after`. On S3, `modified` is the time of the upload, and each key costs one `HeadObject` request while the index of expiry times has entries or cannot be used."
      "LOCK /KEY, UNLOCK /KEY": "Acquires or releases an OpenTofu lock. Changes to a locked key need `?ID=`. OpenTofu's lock requests with other methods are recognised, and are not stored as values."
      "PROPFIND, MKCOL": "WebDAV, for rclone and sccache. Empty directories are not stored, and listing one returns 404. `PROPPATCH` and WebDAV locks are not supported."
      "GET /healthz, /readyz": "Liveness and readiness. Neither needs a token."
  Status codes:
    columns: [Status, Meaning]
    rows:
      400: "The request is invalid, the body or a Bazel blob does not match its digest, or the S3 server cannot store this key."
      401: "The token is missing or unknown."
      403: "The token lacks the right, a browser wrote with Basic authentication, or a request without credentials has a foreign `Origin` or `Host`."
      404: "The key is missing or has expired, or it is a Bazel action below a `--build-cache-prefix` whose outputs are gone."
      408: "The client paused for longer than `--idle-timeout`."
      409: "The lock is no longer held, or MinIO or SeaweedFS cannot store both `a` and `a/b`."
      412: "The condition failed."
      413: "The value exceeds `--max-value-bytes` or `--max-store-bytes`."
      415: "`Content-Encoding` is unsupported."
      423: "Another client holds the lock."
      431: "The request line and headers exceed 64 KiB."
      500: "The stored value is corrupt, or has the format of a newer release."
      501: "The S3 server lacks a feature, or needs locks that the credentials do not permit."
      502: "The store denied access, or `Destination` is on another server."
      503: "The store is unavailable or busy, or http-kvs is stopping."
      507: "The store is full, or `--max-store-bytes` can evict nothing to make room."
  Tokens file:
    columns: [Key, Meaning]
    rows:
      "token": "The token. It can have several entries."
      "sha256": "The token's hexadecimal SHA-256 digest, instead of `token`."
      "name": "Identifies the token in the access log. The default is the number of its first entry."
      "prefix": "The key prefix that the entry covers. The default is all keys."
      "rights": "Any of `read`, `write` and `list`. `write` includes deleting and locking. A listing's `prefix` must begin with the entry's prefix."
  Clients:
    columns: [Client, Tried with, Settings]
    rows:
      ccache: ["4.7.5", "`remote_storage = http://ci:TOKEN@kvs:8080/ccache`"]
      sccache: ["0.16.0", "`SCCACHE_WEBDAV_ENDPOINT=http://kvs:8080`, `SCCACHE_WEBDAV_KEY_PREFIX=sccache`, `SCCACHE_WEBDAV_TOKEN=TOKEN`"]
      Bazel: ["9.0.0", "`--remote_cache=http://ci:TOKEN@kvs:8080/bazel`, and `--build-cache-prefix bazel/` on the server"]
      Gradle: ["9.3.1", "`HttpBuildCache` with `url = 'http://kvs:8080/gradle/'`, `allowInsecureProtocol = true`, `push = true`, and the token as the password"]
      OpenTofu: ["1.11.5", "`backend \"http\"`"]
      rclone: ["1.73.3", "`type = webdav`, `vendor = rclone`, `url = http://kvs:8080`, `bearer_token = TOKEN`. The token also needs `list`."]
      litmus: ["0.13", "The suites `basic`, `copymove` and `http` pass, except for tests that need empty or missing directories: `put_no_parent`, `delete_fragment`, `mkcol_again`, `delete_coll`, `mkcol_no_parent`, `copy_nodestcoll`, `copy_coll` and `move_coll`."]
      restic: ["0.18.1", "`--repo rclone:kvs:backup`, with that rclone remote"]
      fsspec: ["2026.9.0", "The `http` file system, read-only. Listing needs `--directory-index`."]
