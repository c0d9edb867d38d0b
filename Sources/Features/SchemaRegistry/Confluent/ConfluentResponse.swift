internal import HTTPTypes
internal import Hummingbird
internal import MartletAPIKit
internal import MartletBytes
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
    var maxId: Int32?

    /// With the `format` serialized, a Protobuf schema is a descriptor in base64.
    init(_ id: Int32, in snapshot: RegistrySnapshot, format: String?) throws(RegistryError) {
        let stored = try snapshot.view.schema(id).schema
        schemaType = stored.format == .avro ? nil : stored.format
        references = stored.references.isEmpty ? nil : stored.references
        if stored.format == .protobuf, format?.lowercased() == "serialized" {
            schema = try snapshot.parsed(id).serialized ?? stored.text
        } else {
            schema = stored.text
        }
    }

    init(
        _ found: SubjectRecord.Version,
        of subject: SubjectName,
        in snapshot: RegistrySnapshot,
        format: String?
    ) throws(RegistryError) {
        try self.init(found.id, in: snapshot, format: format)
        self.subject = subject
        (version, id, deleted) = (found.version, found.id, found.deleted ? true : nil)
    }
}

private struct ErrorResponse: Encodable {
    enum CodingKeys: String, CodingKey {
        case errorCode = "error_code"
        case message
    }

    let errorCode: Int
    let message: String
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
        let body = ErrorResponse(errorCode: code, message: error.message)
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
            try await respond($0, SubjectAccess($1))
        }
    }
}
