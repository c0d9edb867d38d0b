internal import HTTPTypes
internal import Hummingbird
internal import MartletModel
internal import MartletOperations
internal import MartletSchemas

/// A schema in a response, with its place in a subject if the request named one.
struct SchemaResponse: Encodable {
    var subject: SubjectName?
    var version: Int32?
    var id: Int32?
    var deleted: Bool?

    /// Left out for Avro, as clients that know only Avro expect.
    let schemaType: SchemaFormat?
    let schema: String
    let references: [SchemaReference]?
    let metadata: SchemaMetadata?
    var maxId: Int32?

    init(_ id: Int32, in snapshot: RegistrySnapshot, format: SchemaTextFormat) throws(RegistryError)
    {
        let stored = try snapshot.view.schema(id).schema
        schemaType = stored.format == .avro ? nil : stored.format
        references = stored.references.isEmpty ? nil : stored.references
        metadata = stored.metadata
        if stored.format == .protobuf, format == .serialized {
            schema = try snapshot.parsed(id).serialized ?? stored.text
        } else if stored.format == .avro, format == .resolved {
            guard let resolved = try snapshot.parsed(id).resolved(normalized: false) else {
                throw .invalidSchema(
                    "with its references written out, it has more than \(SchemaLimits.nesting) levels"
                )
            }
            schema = resolved
        } else if stored.format == .protobuf, format == .withoutExtensions,
            stored.text.split(whereSeparator: { $0.isWhitespace || $0 == "[" })
                .contains(where: { $0 == "extend" || $0 == "extensions" || $0.first == "(" })
        {
            throw RegistryError(
                .badRequest,
                "ignore_extensions is not supported for a schema with extensions, custom options or services"
            )
        } else {
            schema = stored.text
        }
    }

    init(
        _ found: SubjectRecord.Version,
        of subject: SubjectName,
        in snapshot: RegistrySnapshot,
        format: SchemaTextFormat
    ) throws(RegistryError) {
        try self.init(found.id, in: snapshot, format: format)
        self.subject = subject
        (version, id, deleted) = (found.version, found.id, found.deleted ? true : nil)
    }

    /// Encodes it, on the threads of the caller's tenant if it may be large.
    func encoded(for caller: Caller) async throws -> Response {
        let byteCount =
            schema.utf8.count + (references?.count ?? 0) * 2 * RegistryLimits.nameBytes
            + (metadata == nil ? 0 : RegistryLimits.metadataBytes)
        return try await caller.compute(onBytes: byteCount) { .confluent(self) }
    }
}

extension SchemaTextFormat {
    /// Makes a response, on the threads of the caller's tenant if it may have to parse the schema.
    func response(
        for caller: Caller,
        _ make: (SchemaTextFormat) throws -> SchemaResponse
    ) async throws -> SchemaResponse {
        guard self != .stored else { return try make(self) }
        return try await caller.compute { try make(self) }
    }
}

private struct ErrorResponse: Encodable {
    enum CodingKeys: String, CodingKey {
        case errorCode = "error_code"
        case message, reason
    }

    let errorCode: Int
    let message: String
    var reason: APIError.Reason?
}

extension Response {
    static let confluentType = "application/vnd.schemaregistry.v1+json"

    static func confluent(_ value: some Encodable, status: HTTPResponse.Status = .ok) -> Response {
        bytes(StoredJSON.encode(value).array, type: confluentType, status: status)
    }

    fileprivate static func confluentError(_ error: any Error) -> Response {
        if let error = error as? RegistryError {
            let body = ErrorResponse(errorCode: error.code.rawValue, message: error.message)
            return confluent(body, status: HTTPResponse.Status(code: error.code.status))
        }
        let error = APIError(error)
        // Clients take 409 for an incompatible schema, and this conflict is a quota or an alarm.
        if error.code == .conflict {
            return confluentError(RegistryError(.notPermitted, error.message))
        }
        let code =
            switch error.code {
            case .unavailable, .internal: RegistryError.Code.storeFailure.rawValue
            case .timeout: RegistryError.Code.timeout.rawValue
            default: error.status.code
            }
        let body = ErrorResponse(errorCode: code, message: error.message, reason: error.reason)
        var response = confluent(body, status: error.status)
        let own = Response.error(error).headers
        for name in [HTTPField.Name.wwwAuthenticate, .retryAfter] {
            response.headers[name] = own[name]
        }
        return response
    }
}

extension RouteTable {
    /// Adds a route of Confluent's API.
    mutating func addConfluent(
        _ method: Method,
        _ path: String,
        _ respond: @escaping @Sendable (APIRequest, SubjectAccess) async throws -> Response
    ) {
        addAtRoot(method, path, errors: { .confluentError($0) }) {
            try $0.checkConfluentParameters()
            return try await respond($0, SubjectAccess($1))
        }
    }
}
