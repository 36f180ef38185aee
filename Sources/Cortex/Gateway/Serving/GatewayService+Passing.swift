import HTTPClient
import HTTPServer
import LLMProtocols
import NIOCore
import NIOHTTP1

extension GatewayService {
  /// Whatever else providers serve under `/v1/`: passed on with the server's key, both ways as it
  /// comes, and counted if the answer says what it has cost.
  func pass(_ call: ProviderCall, _ visit: inout Visit) async throws {
    var call = call
    let answer = try await ask(&call, &visit)
    visit.releaseBody()
    visit.note(answer)
    let response = answer.response
    if Self.isStream(response) {
      let events = OtherEvents(of: visit.endpoint)
      return try await stream(
        response, events, promptTokens: visit.bill?.promptTokens ?? 0, &visit)
    }
    if response.status >= 400 {
      return try await whole(response, model: nil, promptTokens: 0, &visit)
    }
    // Without content there is nothing to look into.
    let isEmpty =
      call.method == .HEAD || response.status == 204 || response.header("content-length") == "0"
    if !isEmpty, ProviderJSON.isMeant(by: response) {
      return try await counted(
        response, answer.provider.isRenaming(call.model) ? call.model : nil, call.path, &visit)
    }
    try await passOn(response, call.path, &visit)
  }

  /// - Parameter call: gets the model that the request names.
  private func ask(
    _ call: inout ProviderCall, _ visit: inout Visit
  ) async throws -> Providers.Answer {
    let headers = forwarded(visit.headers)
    guard call.method == .POST || call.method == .PUT || call.method == .PATCH else {
      return try await providers.send(call, headers: headers) { _ throws(APIError) in nil }
    }
    switch BodyKind(visit.headers) {
    case .json: return try await askInJSON(&call, &visit)
    case .form where needsModels(visit): return try await askForm(&call, headers, &visit)
    case .form, .opaque: return try await askAsItComes(call, headers, &visit)
    }
  }

  private func askInJSON(
    _ call: inout ProviderCall, _ visit: inout Visit
  ) async throws -> Providers.Answer {
    let bytes = try await body(&visit)
    // Some requests are all said with their path, as those that cancel something.
    if bytes.isEmpty {
      return try await providers.send(call, headers: forwarded(visit.headers)) {
        _ throws(APIError) in ByteBuffer()
      }
    }
    let (request, estimate) = try await LongWork.run(on: bytes.count) { () throws(APIError) in
      let request = try PassedRequest(parsing: bytes, limits: requestLimits)
      return (request, request.estimatedTokens)
    }
    call.model = request.model
    try await admit(request.model, of: call, estimate: estimate, &visit)
    let headers = forwarded(visit.headers, isJSON: true)
    return try await providers.send(call, headers: headers) { provider throws(APIError) in
      ByteBuffer(bytes: try request.upstreamBody(model: provider.name(of: request.model)))
    }
  }

  /// Without a look into it: nobody here could tell for which model it is.
  private func askAsItComes(
    _ call: ProviderCall, _ headers: HTTPHeaders, _ visit: inout Visit
  ) async throws -> Providers.Answer {
    let length = visit.headers.first(name: "content-length").flatMap { Int($0) }
    try await admit(nil, of: call, estimate: upload(length ?? 0, call.endpoint), &visit)
    if let length, length > maximumBodyBytes {
      throw APIError.bodyTooLarge(limit: maximumBodyBytes)
    }
    let source = RequestSource(visit.exchange, limit: maximumBodyBytes)
    let answer = try await providers.send(call, headers: headers, length: length, from: source)
    if call.endpoint == .audio {
      visit.bill?.promptTokens = MediaEstimate.heard(bytes: source.count)
    }
    return answer
  }

  /// Whether it matters which model a request is about.
  private func needsModels(_ visit: borrowing Visit) -> Bool {
    visit.caller.models != nil || providers.all.count > 1
      || providers.all.contains {
        !$0.configuration.names.isEmpty || $0.configuration.style == .azure
      }
  }

  /// A form, which is read as a whole for its model.
  private func askForm(
    _ call: inout ProviderCall, _ headers: HTTPHeaders, _ visit: inout Visit
  ) async throws -> Providers.Answer {
    let form = try await body(&visit)
    // All of them: a second one could name another boundary.
    let type = visit.headers["content-type"].joined(separator: ";")
    let place = try await LongWork.run(on: form.count) { () throws(APIError) in
      try MultipartModel.find(in: form, contentType: type)
    }
    let model = place.map { String(decoding: form[$0], as: UTF8.self) }
    call.model = model
    try await admit(
      model, of: call, estimate: upload(form.count, call.endpoint), &visit)
    return try await providers.send(call, headers: headers) { provider in
      guard let place, let name = provider.name(of: model), name != model else {
        return ByteBuffer(bytes: form)
      }
      return ByteBuffer(bytes: form[..<place.lowerBound] + name.utf8 + form[place.upperBound...])
    }
  }

  /// What a file costs, in tokens: sound by its length, all else when the answer says it.
  private func upload(_ bytes: Int, _ endpoint: Endpoint) -> Int {
    endpoint == .audio ? max(1, MediaEstimate.heard(bytes: bytes)) : 1
  }

  /// What generates something costs tokens; files and the like do not.
  private func admit(
    _ model: String?, of call: ProviderCall, estimate: Int, _ visit: inout Visit
  ) async throws {
    if FreeWork.isAsked(call.endpoint, at: call.path, model: model) {
      try allow(model, &visit)
    } else {
      try await admit(model: model, estimate: estimate, &visit)
    }
  }

  /// JSON of any size: as it comes, and looked into if it is not too long.
  private func counted(
    _ response: HTTPUpstreamResponse, _ model: String?, _ path: String, _ visit: inout Visit
  ) async throws {
    let length = response.header("content-length").flatMap { Int($0) }
    if let length, length > WholeAnswers.longest { return try await passOn(response, path, &visit) }
    try await whole(
      response, model: model, path: path, promptTokens: visit.bill?.promptTokens ?? 0, &visit)
  }

  private func passOn(
    _ response: HTTPUpstreamResponse, _ path: String, _ visit: inout Visit
  ) async throws {
    let length = response.header("content-length").flatMap { Int($0) }
    // What comes says nothing of what it costs.
    let promptTokens = visit.bill?.promptTokens ?? 0
    visit.bill?.usage = UncountedAnswer.reading(
      visit.endpoint, path: path, promptTokens: promptTokens, answer: nil)
    visit.bill?.firstPart = .now
    await settle(&visit.bill)
    try visit.exchange.begin(newHead(response, &visit), length: length)
    while let bytes = try await response.next() {
      try await visit.exchange.write(bytes)
    }
    try await visit.exchange.finish()
  }
}
