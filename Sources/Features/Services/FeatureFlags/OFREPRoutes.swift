internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletModel
internal import MartletOperations
internal import MartletServiceModel

/// The OpenFeature Remote Evaluation Protocol, version 0.3.
///
/// The protocol has no flag sets, so a client selects one by its base URL or by flagd's header.
struct OFREPRoutes: Sendable {
    private static let defaultSet = "default"
    private static let selectorPrefix = "flagSetId="

    let store: FlagStore
    let metrics: FlagMetrics

    func add(to table: inout RouteTable) {
        for base in ["", "flag-sets/{name}/"] {
            let path = base + "ofrep/v1/evaluate/flags"
            table.addAtRoot(.post, path, errors: { Self.failure($0) }) { request, caller in
                let name = try caller.flagSet(Self.selectedSet(request), toBeUsedFor: .read)
                let evaluation = try await EvaluationRequest(reading: request)
                let (flags, _) = try await definition(name, caller)
                return try await caller.compute {
                    Self.tagged(evaluation.evaluateAll(in: flags, metrics), request)
                }
            }
            table.lookups { table in
                table.addAtRoot(.post, path + "/{key}", errors: { Self.failure($0) }) {
                    request,
                    caller in
                    let key = try request.path("key")
                    do {
                        return try await evaluate(key, request, caller)
                    } catch {
                        return Self.failure(error, key: key)
                    }
                }
            }
        }
    }

    private func evaluate(
        _ key: String,
        _ request: APIRequest,
        _ caller: Caller
    ) async throws -> Response {
        let name = try caller.flagSet(Self.selectedSet(request), toBeUsedFor: .read)
        let evaluation = try await EvaluationRequest(reading: request)
        let (definition, byteCount) = try await definition(name, caller)
        let result = try await evaluation.evaluate(key, in: definition, for: caller, metrics)
        switch result.reason {
        case .notFound where definition == nil:
            let body: FlagValue = [
                "key": .string(key), "errorCode": "FLAG_NOT_FOUND",
                "errorDetails": .string(FlagStore.missing(name).message),
            ]
            return .value(body, status: .notFound)
        case .notFound: return .value(result.json, status: .notFound)
        case .error: return .value(result.json, status: .badRequest)
        case .static, .default, .targetingMatch, .disabled:
            return try await caller.compute(onBytes: byteCount) {
                Self.tagged(result.json, request)
            }
        }
    }

    /// The set's definition if it exists, and its size, which bounds that of any result.
    private func definition(
        _ name: String,
        _ caller: Caller
    ) async throws -> (FlagDefinition?, byteCount: Int) {
        guard let current = try await store.view(for: caller).sets[name] else { return (nil, 0) }
        do throws(APIError) {
            return (try current.flagSet().definition, current.update.count)
        } catch {
            throw EvaluationRequest.Invalid(code: "PARSE_ERROR", message: error.message)
        }
    }

    private static func selectedSet(_ request: APIRequest) throws(APIError) -> String {
        let named = try request.path()
        guard let selector = HTTPField.Name("Flagd-Selector").flatMap({ request.headers[$0] }),
            !selector.isEmpty
        else { return named.isEmpty ? defaultSet : named }
        guard selector.hasPrefix(selectorPrefix) else {
            throw APIError(
                .invalidRequest,
                "the Flagd-Selector header must be \(selectorPrefix)NAME"
            )
        }
        let selected = String(selector.dropFirst(selectorPrefix.count))
        guard named.isEmpty || named == selected else {
            throw APIError(
                .invalidRequest,
                "the URL and the Flagd-Selector header name different flag sets"
            )
        }
        return selected
    }

    /// The tag is that of the results, which also depend on the context and the time.
    private static func tagged(_ results: FlagValue, _ request: APIRequest) -> Response {
        let json = results.json()
        return EntityTag(of: ByteSlice(json)).response(to: request) { json }
    }

    private static func failure(_ error: any Error, key: String? = nil) -> Response {
        let invalid = error as? EvaluationRequest.Invalid
        let failure = invalid.map { APIError(.invalidRequest, $0.message) } ?? APIError(error)
        var fields: [String: FlagValue] = [
            "errorCode": .string(invalid?.code ?? "GENERAL"),
            "errorDetails": .string(failure.message),
        ]
        fields["key"] = key.map(FlagValue.string)
        // Providers take every 404 for a flag that does not exist.
        let status = failure.code == .notFound ? .serviceUnavailable : failure.status
        var response = Response.value(.object(fields), status: status)
        let standard = Response.error(failure).headers
        for name in [HTTPField.Name.wwwAuthenticate, .retryAfter] {
            response.headers[name] = standard[name]
        }
        return response
    }
}

extension Response {
    static func value(_ value: FlagValue, status: HTTPResponse.Status = .ok) -> Response {
        .bytes(value.json() + [UInt8(ascii: "\n")], type: "application/json", status: status)
    }
}
