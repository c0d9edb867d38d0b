internal import MartletModel

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// Converts values to and from the bytes that a key or a record stores.
public struct Codec<Value>: Sendable {
    private let encoder: @Sendable (Value) throws -> [UInt8]
    private let decoder: @Sendable ([UInt8]) throws -> Value

    /// Creates a codec for any format.
    ///
    /// - Parameters:
    ///   - encode: Returns the bytes of a value.
    ///   - decode: Returns the value that the bytes stand for.
    public init(
        encode: @escaping @Sendable (Value) throws -> [UInt8],
        decode: @escaping @Sendable ([UInt8]) throws -> Value
    ) {
        encoder = encode
        decoder = decode
    }

    /// Encodes a value.
    ///
    /// - Parameter value: The value to encode.
    /// - Returns: Its bytes.
    /// - Throws: ``MartletError`` with the code `codec`.
    public func encode(_ value: Value) throws(MartletError) -> [UInt8] {
        do {
            return try encoder(value)
        } catch {
            throw MartletError(.codec, "cannot encode a value of type \(Value.self)", cause: error)
        }
    }

    /// Decodes a value.
    ///
    /// - Parameter bytes: The stored bytes.
    /// - Returns: The value.
    /// - Throws: ``MartletError`` with the code `codec`. Only its `cause` can quote the bytes.
    public func decode(_ bytes: [UInt8]) throws(MartletError) -> Value {
        do {
            return try decoder(bytes)
        } catch {
            throw MartletError(.codec, "cannot decode a value as \(Value.self)", cause: error)
        }
    }
}

extension Codec where Value == [UInt8] {
    /// Stores bytes as they are.
    public static var bytes: Codec { Codec(encode: { $0 }, decode: { $0 }) }
}

extension Codec where Value == String {
    /// Stores text as UTF-8, and rejects stored bytes that are not valid UTF-8.
    public static var string: Codec {
        Codec(
            encode: { Array($0.utf8) },
            decode: { bytes in
                guard let text = String(validating: bytes, as: UTF8.self) else {
                    throw MartletError(.codec, "the bytes are not valid UTF-8")
                }
                return text
            }
        )
    }
}

extension Codec where Value: Codable & SendableMetatype {
    /// Stores JSON with sorted object keys, so that equal values have equal bytes, and ISO 8601 dates.
    public static var json: Codec {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        encoder.dateEncodingStrategy = .custom { date, encoder in
            let style = Date.ISO8601FormatStyle(includingFractionalSeconds: true)
            try style.format(date).encode(to: encoder)
        }
        let decoder = JSONDecoder()
        decoder.dateDecodingStrategy = .iso8601
        return json(encoder: encoder, decoder: decoder)
    }

    /// Stores JSON with the given coders' settings.
    ///
    /// - Parameters:
    ///   - encoder: Encodes values; it must not be changed afterwards.
    ///   - decoder: Decodes values; it must not be changed afterwards.
    /// - Returns: The codec.
    public static func json(encoder: JSONEncoder, decoder: JSONDecoder) -> Codec {
        Codec(
            encode: { Array(try encoder.encode($0)) },
            decode: { try decoder.decodeScreened(Value.self, from: $0) }
        )
    }
}
