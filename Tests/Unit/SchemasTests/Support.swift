import Foundation
import MartletSchemas

/// Returns the error types that keep `reader` from reading data written with `writer`.
func conflicts(_ format: SchemaFormat, writer: String, reader: String) throws -> [String] {
    try Schema(reader, format: format).incompatibilities(reading: Schema(writer, format: format))
        .map(\.type)
}

/// Returns the message of the error that `body` throws, or "no error".
func failure(_ body: () throws -> some Any) -> String {
    do {
        _ = try body()
        return "no error"
    } catch {
        return "\(error)"
    }
}

func bytes(_ hex: String) -> [UInt8] {
    let digits = hex.compactMap(\.hexDigitValue)
    return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
}

/// Lets tests write JSON and .proto text with single quotes.
func text(_ source: String) -> String { source.replacingOccurrences(of: "'", with: "\"") }

func avroRecord(_ fields: String, name: String = "R") -> String {
    text("{'type':'record','name':'\(name)','fields':[\(fields)]}")
}

func proto3(_ body: String) -> String { text("syntax = 'proto3'; \(body)") }
