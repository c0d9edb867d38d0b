public import MartletModel

/// The part of OTLP's `ExportTraceServiceResponse` that an exporter acts on.
public struct ExportResponse: Sendable, Equatable {
    /// The number of spans that the collector did not accept; never negative.
    public private(set) var rejectedSpanCount = 0

    public init(protobuf bytes: ByteSlice) throws(DecodeError) {
        guard case .bytes(let partialSuccess)? = try Self.firstField(of: bytes),
            case .varint(let count)? = try Self.firstField(of: partialSuccess)
        else { return }
        rejectedSpanCount = Int(clamping: max(0, Int64(bitPattern: count)))
    }

    public init(json bytes: ByteSlice) throws(DecodeError) {
        guard let body = try? BoundedDecoder().decode(JSONBody.self, from: bytes.array) else {
            throw .malformed("not an ExportTraceServiceResponse")
        }
        rejectedSpanCount = max(0, body.partialSuccess?.rejectedSpans?.value ?? 0)
    }

    private enum Field {
        case varint(UInt64)
        case bytes(ByteSlice)
    }

    /// The last value of the field with the number 1.
    private static func firstField(of message: ByteSlice) throws(DecodeError) -> Field? {
        var reader = ByteReader(message)
        var found: Field?
        while !reader.isAtEnd {
            let tag = try reader.varint()
            var field: Field?
            switch tag & 7 {
            case 0: field = .varint(try reader.varint())
            case 1: try reader.skip(8)
            case 2: field = .bytes(try reader.lengthPrefixed())
            case 5: try reader.skip(4)
            default: throw .malformed("unsupported wire type \(tag & 7)")
            }
            if tag >> 3 == 1 { found = field }
        }
        return found
    }
}

private struct JSONBody: Decodable {
    struct PartialSuccess: Decodable { var rejectedSpans: Integer? }

    /// Protobuf's JSON mapping allows a 64-bit integer as a number or as a string.
    struct Integer: Decodable {
        let value: Int

        init(from decoder: any Decoder) throws {
            let container = try decoder.singleValueContainer()
            let quoted = (try? container.decode(String.self)).flatMap { Int($0) }
            value = try quoted ?? container.decode(Int.self)
        }
    }

    var partialSuccess: PartialSuccess?
}
