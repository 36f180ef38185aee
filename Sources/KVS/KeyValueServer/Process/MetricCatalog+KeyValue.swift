package import ServiceKit

extension MetricCatalog {
  /// The metrics of `http-kvs`.
  package static let keyValue = MetricCatalog(help: helpTexts)

  private static let helpTexts = [
    "kvs_requests_total":
      "Requests by method and status class. Status none: aborted. Method other: includes malformed requests.",
    "kvs_request_duration_seconds": "Time from the request head to the end of the response.",
    "kvs_received_bytes_total": "Request body bytes received.",
    "kvs_sent_bytes_total": "Response body bytes sent.",
    "kvs_requests_in_flight": "Requests whose response is not complete yet.",
    "kvs_connections": "Open client connections.",
    "kvs_store_errors_total": "Failed store operations, by kind of error.",
    "kvs_evictions_total": "Values evicted to keep a directory within its size limit.",
    "kvs_action_reads_total": "Reads of Bazel's actions, by result.",
    "kvs_cache_reads_total": "Reads through the local cache, by result.",
    "kvs_cache_errors_total": "Failed operations on the local cache's directory.",
    "kvs_tokens_file_errors_total": "Failed reloads of the tokens file.",
  ]
}
