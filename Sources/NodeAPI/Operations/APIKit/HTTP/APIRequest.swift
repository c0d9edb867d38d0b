public import FoundationEssentials
public import HTTPTypes
internal import Hummingbird
internal import MartletModel
internal import MartletNodeRuntime
internal import NIOCore

/// A request's path parameters, query and body; each accessor throws an error that names what is wrong.
public struct APIRequest: Sendable {
    public let connection: HTTPConnection
    let exchange: HTTPExchange

    /// Nil for a route that needs no login.
    var caller: Caller?
    private let request: Request
    private let parameters: Parameters
    private var query: [String: String] = [:]

    /// The query's parameters in order, for a route that checks them itself.
    public private(set) var queryItems: [(name: String, value: String)] = []

    /// Rejects repeated query parameters and those other than `names`, unless that is nil.
    init(_ request: Request, _ context: HTTPContext, accepting names: [String]?) throws(APIError) {
        self.request = request
        connection = context.connection
        exchange = context.exchange
        parameters = context.parameters
        for pair in request.uri.query?.split(separator: "&") ?? [] {
            let parts = pair.replacing("+", with: "%20")
                .split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let name = try Self.decode(parts[0], of: "the query")
            if let names, !names.contains(name) {
                let known = names.isEmpty ? "none" : names.joined(separator: ", ")
                throw APIError(
                    .invalidRequest,
                    "unknown query parameter '\(name)': the route takes \(known)"
                )
            }
            let value = try Self.decode(parts.count == 2 ? parts[1] : "", of: name)
            queryItems.append((name, value))
            guard query.updateValue(value, forKey: name) == nil || names == nil else {
                throw APIError(.invalidRequest, "the query parameter \(name) is given twice")
            }
        }
    }

    public var headers: HTTPFields { request.headers }

    var isHead: Bool { request.method == .head }

    /// Reserves memory in the caller's share until the response replaces it, waiting briefly for room.
    public func reserveMemory(_ byteCount: Int) async throws(APIError) {
        guard await exchange.reserve(byteCount, within: APILimits.memoryTimeout) else {
            throw .outOfMemory
        }
    }

    /// Runs long work, and cancels it if the client disconnects.
    public func whileConnected<Value: Sendable>(
        _ work: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        try await withThrowingTaskGroup(of: Value?.self) { [exchange] tasks in
            tasks.addTask { try await work() }
            tasks.addTask {
                try await exchange.waitForDisconnect()
                return nil
            }
            defer { tasks.cancelAll() }
            guard case let value?? = try await tasks.next() else {
                throw APIError(.invalidRequest, "the client has closed the connection")
            }
            return value
        }
    }

    public func cookie(_ name: String) -> String? { request.cookies[name]?.value }

    /// A path parameter.
    public func path(_ name: String = "name") throws(APIError) -> String {
        try Self.decode(parameters[name[...]] ?? "", of: name)
    }

    /// The path's name, which may have long runs of combining marks: compare it only as bytes.
    public func exactName() throws(APIError) -> String {
        let decoded = URLComponents(string: "#" + (parameters.get("name") ?? ""))?.fragment
        if let decoded, decoded.hasLongCombiningRun { return decoded }
        return try path()
    }

    /// A query parameter.
    public subscript(name: String) -> String? { query[name] }

    /// A query or path parameter within a range.
    public func integer<Number: FixedWidthInteger>(
        _ name: String,
        in range: ClosedRange<Number>
    ) throws(APIError) -> Number? {
        guard let text = query[name] ?? parameters.get(name) else { return nil }
        guard let number = Number(text), range.contains(number) else {
            throw APIError(
                .invalidRequest,
                "\(name) must be a whole number from \(range.lowerBound) to \(range.upperBound)"
            )
        }
        return number
    }

    public func choice<Word: RawRepresentable<String> & CaseIterable>(
        _ name: String
    ) throws(APIError) -> Word? {
        guard let text = query[name] else { return nil }
        guard let word = Word(rawValue: text) else {
            let words = Word.allCases.map(\.rawValue).joined(separator: ", ")
            throw APIError(.invalidRequest, "\(name) must be one of \(words)")
        }
        return word
    }

    public func search(_ name: String = "search") throws(APIError) -> TextSearch {
        guard query[name]?.unicodeScalars.count ?? 0 <= APILimits.searchLengthMax else {
            throw APIError(
                .invalidRequest,
                "\(name) has more than \(APILimits.searchLengthMax) characters"
            )
        }
        return TextSearch(query[name] ?? "")
    }

    /// The tenant that the query names, or empty for the caller's own.
    public var tenant: String {
        get throws(APIError) {
            // An unset shell variable must not select the caller's own.
            guard query["tenant"] != "" else {
                throw APIError(.invalidRequest, "tenant must not be empty")
            }
            return query["tenant"] ?? ""
        }
    }

    /// The most items to return.
    public var limit: Int {
        get throws(APIError) {
            try integer("limit", in: 1...APILimits.pageSizeMax) ?? APILimits.pageSize
        }
    }

    /// How long a long poll may wait.
    public var wait: Duration {
        get throws(APIError) {
            .milliseconds(try integer("wait_ms", in: 0...APILimits.waitMillisecondsMax) ?? 0)
        }
    }

    /// Reads the JSON body, whose media type also makes a browser ask before another site can send it.
    public func body<Body: Codable>(
        _ type: Body.Type,
        bytesMax: Int = APILimits.bodyBytesMax
    ) async throws(APIError) -> Body {
        guard mediaType == "application/json" else {
            throw APIError(.unsupportedMediaType, "send JSON with Content-Type: application/json")
        }
        let data = try await bodyBytes(bytesMax: bytesMax)
        return try await parse(data) { try JSON.decode(type, from: data) }
    }

    /// The type in `Content-Type`, in lower case and without parameters.
    public var mediaType: String? {
        headers[.contentType]?.prefix { $0 != ";" && $0 != " " }.lowercased()
    }

    /// Reads a JSON body whose strings are safe to compare; the route must check `mediaType`.
    public func bodyBytes(bytesMax: Int = APILimits.bodyBytesMax) async throws(APIError) -> Data {
        let data = try await receive(bytesMax: bytesMax)
        let isCostly = try await parse(data) {
            JSONReader.containsString(in: data, where: \.hasLongCombiningRun)
        }
        guard !isCostly else {
            throw APIError(.invalidRequest, "the body has too many combining marks in a row")
        }
        try await caller?.confirmUnchanged()
        return data
    }

    /// Reads no more than a small body before the memory for all of it is reserved.
    private func receive(bytesMax: Int) async throws(APIError) -> Data {
        let tooLarge = APIError(.tooLarge, "the body is larger than \(bytesMax) bytes")
        let expected = headers[.contentLength].flatMap { Int($0) } ?? bytesMax
        guard expected <= bytesMax else { throw tooLarge }
        var data = Data()
        do {
            for try await part in request.body {
                let count = data.count + part.readableBytes
                guard count <= bytesMax else { throw tooLarge }
                if (data.count..<count).contains(APILimits.smallBodyBytes) {
                    try await reserveMemory(expected * APILimits.bodyCopies)
                    data.reserveCapacity(expected)
                }
                data.append(contentsOf: part.readableBytesView)
            }
        } catch {
            throw error as? APIError ?? APIError(.invalidRequest, "the body is incomplete")
        }
        return data
    }

    private func parse<Value>(
        _ data: Data,
        by parser: () throws -> Value
    ) async throws(APIError) -> Value {
        do {
            guard let caller, data.count > APILimits.smallBodyBytes else { return try parser() }
            return try await caller.compute { try parser() }
        } catch {
            throw APIError(error)
        }
    }

    /// Unlike the lenient decoders of URL libraries, it rejects a name that it would have to change.
    private static func decode(_ text: Substring, of subject: String) throws(APIError) -> String {
        guard let decoded = String(percentDecoding: text) else {
            throw APIError(.invalidRequest, "\(subject) is not percent-encoded UTF-8")
        }
        return decoded
    }
}
