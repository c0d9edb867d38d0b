#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// One request to a node's HTTP port.
package struct ServiceRequest: Sendable {
    package enum Method: String, Sendable {
        case get = "GET"
        case post = "POST"
        case put = "PUT"
        case patch = "PATCH"
        case delete = "DELETE"
    }

    /// What a request does, which decides when it may be repeated.
    package enum Effect: Sendable {
        case read
        case write

        /// A write that does no harm if it is applied twice.
        case idempotentWrite
    }

    /// The operation in metrics and spans, from a fixed set such as `flags.get`.
    package let name: String
    package let method: Method

    /// By default, GET is a read and every other method is a write that is not repeated.
    package var effect: Effect
    package var headers: [String: String] = [:]

    /// JSON text.
    package var body: [UInt8]?

    /// How long the node may hold a long poll, which is sent as `wait_ms`.
    package var wait: Duration?

    package var query: [String: String]
    private let path: String

    /// Creates a request for the segments of `path` under `root`; a nil query parameter is left out.
    package init(
        _ name: String,
        _ method: Method,
        _ path: [String],
        query: [String: String?] = [:],
        root: String = "/api/v1",
        effect: Effect? = nil
    ) {
        self.name = name
        self.method = method
        self.effect = effect ?? (method == .get ? .read : .write)
        self.path = root + path.map { "/" + Self.percentEncoded($0) }.joined()
        self.query = query.compactMapValues { $0 }
    }

    /// Returns the request with a JSON body, whose fields are in snake case.
    package func with(_ value: some Encodable) throws -> ServiceRequest {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        var request = self
        do {
            request.body = [UInt8](try encoder.encode(value))
        } catch {
            throw MartletError(.codec, "the request cannot be encoded as JSON", cause: error)
        }
        return request
    }

    /// Returns the request as a long poll.
    package func waiting(_ duration: Duration) -> ServiceRequest {
        var request = self
        request.wait = duration
        return request
    }

    /// The percent-encoded path and query.
    var target: String {
        var pairs = query.map { "\($0.key)=\(Self.percentEncoded($0.value))" }.sorted()
        if let wait { pairs.append("wait_ms=\(wait.wholeMilliseconds)") }
        return path + (pairs.isEmpty ? "" : "?" + pairs.joined(separator: "&"))
    }

    /// Dots are encoded too, so that no proxy resolves a name such as `..`.
    private static func percentEncoded(_ text: String) -> String {
        var result = ""
        for byte in text.utf8 {
            let character = Character(Unicode.Scalar(byte))
            if character.isASCII,
                character.isLetter || character.isNumber || "-_".contains(character)
            {
                result.append(character)
            } else {
                result += (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
            }
        }
        return result
    }
}
