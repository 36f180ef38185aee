include: [process]
metrics:
  kvs_requests_total{method,status}: "by class, `2xx`; `none`: the answer broke off"
  kvs_request_duration_seconds{method}: "from the head of a request to the end of its answer"
  kvs_received_bytes_total: "Request body bytes received."
  kvs_sent_bytes_total: "Response body bytes sent."
  kvs_requests_in_flight: "Requests whose response is not complete yet."
  kvs_connections: "Open client connections."
  kvs_store_errors_total{kind}: "`full`, `denied`, `unavailable`, `busy`, `corrupt`, `cancelled`"
  kvs_evictions_total: "values evicted because of `--max-store-bytes`"
  kvs_tokens_file_errors_total: "changes that could not be used"
