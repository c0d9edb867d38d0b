public import FoundationEssentials
public import HTTPTypes
public import Hummingbird
public import MartletModel
internal import NIOCore

/// The API's JSON: field names in snake case, and no unknown fields in requests.
public enum JSON {
    public static func encode(_ value: some Encodable) throws -> Data {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return try encoder.encode(value)
    }

    /// A decoder with the limits of a request's body.
    public static func requestDecoder(keys: BoundedDecoder.Keys) -> BoundedDecoder {
        var decoder = BoundedDecoder(keys: keys)
        decoder.options.valuesMax = APILimits.bodyValuesMax
        return decoder
    }

    /// `Decodable` skips unknown fields, so they are found by encoding the value again.
    public static func decode<Value: Codable>(
        _ type: Value.Type,
        from data: Data
    ) throws(APIError) -> Value {
        let value: Value
        let unused: String?
        do {
            let decoder = requestDecoder(keys: .snakeCase)
            let body = try decoder.parse(data)
            value = try decoder.decode(type, from: body)
            unused = body.field(missingFrom: try JSONValue(parsing: encode(value)))
        } catch let error as JSONError where error.kind == .tooLarge {
            throw APIError(.invalidRequest, "in the body, \(error.message)")
        } catch {
            throw APIError(.invalidRequest, problem(error))
        }
        guard let unused else { return value }
        throw APIError(.invalidRequest, "the field \(unused) is unknown or null")
    }

    /// Names the field without quoting its value, which may be a password.
    private static func problem(_ error: any Error) -> String {
        func name(_ path: [any CodingKey]) -> String {
            path.map { key in key.intValue.map { "\($0)" } ?? key.snakeCaseName }.joined(
                separator: "."
            )
        }
        switch error as? DecodingError {
        case .keyNotFound(let key, let context):
            return "the field \(name(context.codingPath + [key])) is missing"
        case .typeMismatch(let type, let context) where !context.codingPath.isEmpty:
            return "the field \(name(context.codingPath)) must be \(noun(for: type))"
        case .valueNotFound(_, let context),
            .dataCorrupted(let context):
            guard context.codingPath.isEmpty else {
                return "the field \(name(context.codingPath)) has an invalid type or value"
            }
            fallthrough
        default: return "the body is not a JSON object, or has a number that is out of range"
        }
    }

    private static func noun(for type: Any.Type) -> String {
        switch type {
        case is String.Type: "a string"
        case is Bool.Type: "true or false"
        case is any BinaryInteger.Type: "a whole number"
        case is Double.Type: "a number"
        case is [Any].Type: "a list"
        default: "an object: see /api/v1/openapi.json"
        }
    }
}

extension CodingKey {
    /// The field's name in the API.
    public var snakeCaseName: String {
        stringValue.map { $0.isUppercase ? "_" + $0.lowercased() : "\($0)" }.joined()
    }
}

extension Response {
    public static var done: Response { Response(status: .noContent, headers: privateHeaders) }

    private static var privateHeaders: HTTPFields {
        [.cacheControl: "no-store", .xContentTypeOptions: "nosniff"]
    }

    public static func json(
        _ value: some Encodable,
        status: HTTPResponse.Status = .ok
    ) throws -> Response {
        bytes(
            try JSON.encode(value) + [UInt8(ascii: "\n")],
            type: "application/json",
            status: status
        )
    }

    public static func created(_ name: String) throws -> Response {
        try json(["name": name], status: .created)
    }

    public static func bytes(
        _ bytes: some Sequence<UInt8>,
        type: String,
        status: HTTPResponse.Status = .ok
    ) -> Response {
        var headers = privateHeaders
        headers[.contentType] = type
        return Response(
            status: status,
            headers: headers,
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: bytes))
        )
    }

    public static func error(_ error: APIError) -> Response {
        var response = (try? json(error, status: error.status)) ?? Response(status: error.status)
        // A `Basic` challenge would make browsers show their own login dialog.
        if error.code == .unauthenticated { response.headers[.wwwAuthenticate] = "Bearer" }
        if error.code == .throttled { response.headers[.retryAfter] = "1" }
        return response
    }
}
