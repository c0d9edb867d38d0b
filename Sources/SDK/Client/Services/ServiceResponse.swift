internal import MartletModel

/// A node's complete response to a `ServiceRequest`.
package struct ServiceResponse: Sendable {
    package let status: Int

    /// By their names in lower case.
    package let headers: [String: String]
    package let body: [UInt8]

    /// Decodes the JSON body, whose fields are in snake case.
    package func decode<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
        let decoder = BoundedDecoder(keys: .snakeCase)
        do {
            return try decoder.decode(type, from: body)
        } catch {
            throw MartletError(
                .invalidResponse,
                "the response is not the expected JSON",
                serverCode: status,
                cause: error
            )
        }
    }
}
