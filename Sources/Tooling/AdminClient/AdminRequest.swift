internal import FoundationEssentials
internal import MartletClientCore
internal import MartletModel
internal import MartletRemote
internal import MartletResources
internal import NIOHTTP1

/// One request to a route under `/api/v1`.
struct AdminRequest: Sendable {
    let method: HTTPMethod

    /// The percent-encoded path and query.
    let target: String
    private(set) var body: Data?

    /// Whether it may be sent again although it may have taken effect.
    var isIdempotent: Bool

    /// Whether it can make thousands of changes, each of which the node gives a timeout of its own.
    var isLong = false

    /// Whether an ``OutdatedNode`` would lose data or leave access behind.
    var needsSafeDefaults = false

    /// False for a read and for a dry run.
    var isChange: Bool

    /// A query parameter that is nil is left out.
    init(_ method: HTTPMethod, _ path: String..., query: [String: String?] = [:]) {
        // Dots are encoded, so that no proxy resolves a name such as `..`.
        let encode = { (text: String) in ObjectKey.percentEncoded(text, keeping: "-_") }
        let pairs = query.compactMap { name, value in value.map { "\(name)=\(encode($0))" } }
        self.method = method
        target =
            path.map(encode).joined(separator: "/")
            + (pairs.isEmpty ? "" : "?" + pairs.sorted().joined(separator: "&"))
        isIdempotent = method != .POST
        isChange = method != .GET && !pairs.contains("dry_run=true")
    }

    init<Resource: CollectedResource>(
        creating resource: Resource,
        in tenant: String?
    ) throws(AdminError) {
        let query = ["tenant": Resource.takesTenant ? tenant : nil]
        self = try AdminRequest(.POST, Resource.collection, query: query).with(resource)
    }

    func with(_ value: some Encodable) throws(AdminError) -> AdminRequest {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        guard let data = try? encoder.encode(value) else {
            throw .rejected(.invalidRequest, message: "the request cannot be encoded as JSON")
        }
        var request = self
        request.body = data
        return request
    }
}

extension [String] {
    /// Joined by commas; nil if there are none.
    var queryValue: String? { isEmpty ? nil : joined(separator: ",") }
}

/// A node's complete response.
struct AdminResponse: Sendable {
    private struct Failure: Decodable {
        let code: String
        let message: String
        let reason, outcome: String?
    }

    let node: Endpoint
    let status: UInt
    let body: Data

    /// Throws the error that the response reports, if any.
    func check(isChange: Bool = false) throws(AdminError) {
        guard !(200..<300).contains(status) else { return }
        let failure: Failure = try decode()
        let code =
            [failure.reason, failure.code].compactMap { $0.flatMap(AdminError.Code.init) }.first
            ?? .other
        let mayBeMade = isChange && code == .unavailable && failure.outcome != "not_executed"
        throw .rejected(mayBeMade ? .outcomeUnknown : code, message: failure.message)
    }

    func decode<Value: Decodable>() throws(AdminError) -> Value {
        let decoder = BoundedDecoder(keys: .snakeCase)
        guard let value = try? decoder.decode(Value.self, from: body) else {
            throw .notAdminAPI(node, status: status)
        }
        return value
    }
}
