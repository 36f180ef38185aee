package import NIOHTTP1
import Tracing

/// Extracts trace context from HTTP/1 headers.
package struct HTTPHeadersExtractor: Extractor {
  package init() {}

  package func extract(key: String, from headers: HTTPHeaders) -> String? {
    let values = headers[key]
    // Repeated `tracestate` headers form one list. Repeated `traceparent` headers become invalid
    // when joined, as they should.
    return values.count > 1 ? values.joined(separator: ",") : values.first
  }
}

/// Injects trace context into HTTP/1 headers.
package struct HTTPHeadersInjector: Injector {
  package init() {}

  package func inject(_ value: String, forKey key: String, into headers: inout HTTPHeaders) {
    headers.replaceOrAdd(name: key, value: value)
  }
}
