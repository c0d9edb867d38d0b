#if canImport(FoundationEssentials)
package import FoundationEssentials
#else
package import Foundation
#endif

extension JSONDecoder {
    /// Decodes an application's type, which may depend on this decoder's strategies, from untrusted bytes.
    ///
    /// `JSONReader` reads the text first, and shortens the number literals on which this decoder traps.
    /// A decoder that is configured for JSON5 gets the bytes as they are.
    package func decodeScreened<Value: Decodable>(
        _ type: Value.Type,
        from bytes: [UInt8]
    ) throws -> Value {
        if allowsJSON5 { return try decode(type, from: Data(bytes)) }
        let screened: [UInt8]
        do {
            screened = try Self.screen(BoundedDecoder.utf8(of: bytes))
        } catch {
            throw DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "\(error)"))
        }
        return try decode(type, from: Data(screened))
    }

    private static func screen(_ bytes: [UInt8]) throws(JSONError) -> [UInt8] {
        // Foundation has this depth limit, and checks only the strings that a type asks for.
        var options = BoundedDecoder().options
        options.depthMax = 512
        options.allowsLoneSurrogates = true
        options.allowsControlCharacters = true
        var reader = JSONReader(bytes, options: options)
        var (output, copied) = ([UInt8](), 0)
        repeat {
            guard case .number(let text) = try reader.nextToken(),
                text.utf8.count > JSONNumber.digitsMax
            else { continue }
            output += bytes[copied..<reader.tokenRange.lowerBound]
            output += JSONNumber(text).shortText.utf8
            copied = reader.tokenRange.upperBound
        } while try reader.advance(above: 0)
        try reader.finish()
        return copied == 0 ? bytes : output + bytes[copied...]
    }
}
