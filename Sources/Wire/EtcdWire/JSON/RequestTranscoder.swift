internal import MartletModel

/// Reads JSON by a message's fields, and writes it as protobuf.
struct RequestTranscoder {
    private var reader: JSONReader

    init(_ text: [UInt8]) {
        var options = JSONOptions()
        options.depthMax = EtcdWireLimits.jsonDepthMax
        reader = JSONReader(text, options: options)
    }

    /// Returns nil at the end of the text.
    mutating func nextMessage(_ name: String) throws(DecodeError) -> ByteSlice? {
        guard reader.hasMore else { return nil }
        do throws(JSONError) {
            guard try reader.nextToken() == .object else {
                throw reader.failure("expected an object")
            }
            return try message(name)
        } catch {
            switch error.kind {
            case .truncated: throw .truncated
            case .malformed: throw .malformed("\(error.message) at \(error.location) of the JSON")
            case .tooLarge:
                throw .tooLarge("JSON nested deeper than \(EtcdWireLimits.jsonDepthMax) levels")
            }
        }
    }

    /// Reads an object after its opening brace.
    private mutating func message(_ name: String) throws(JSONError) -> ByteSlice {
        let fields = ProtoSchema.etcd.messages[name]?.named ?? [:]
        var writer = ByteWriter()
        while let name = try reader.nextName() {
            guard let field = fields[Self.ascii(name)] else {
                try reader.skipValue()
                continue
            }
            switch (try reader.nextToken(), field.isRepeated) {
            case (.null, _): continue
            case (.array, true):
                while try reader.hasElement() {
                    try write(reader.nextToken(), as: field, into: &writer)
                }
            case (_, true): throw reader.failure("expected an array for \(field.name)")
            case (let token, false): try write(token, as: field, into: &writer)
            }
        }
        return writer.slice
    }

    private mutating func write(
        _ token: JSONReader.Token,
        as field: ProtoSchema.Field,
        into writer: inout ByteWriter
    ) throws(JSONError) {
        guard case .message(let name) = field.kind, token == .object else {
            return try write(scalar: token, as: field, into: &writer)
        }
        writer.present(UInt64(field.number) << 3 | 2, try message(name))
    }

    private func write(
        scalar: JSONReader.Token,
        as field: ProtoSchema.Field,
        into writer: inout ByteWriter
    ) throws(JSONError) {
        let tag = UInt64(field.number) << 3
        let value: UInt64?
        switch (field.kind, scalar) {
        case (.bytes, .string(let text)):
            guard let bytes = Base64.decode(text) else {
                throw reader.failure("\(field.name) is not valid base64")
            }
            return writer.present(tag | 2, ByteSlice(bytes))
        case (.string, .string(let bytes)): return writer.present(tag | 2, try reader.text(bytes))
        case (.bool, .bool(let flag)): value = flag ? 1 : 0
        case (_, .number(let text)): value = Self.number(text, for: field)
        case (_, .string(let bytes)): value = Self.number(Self.ascii(bytes), for: field)
        default: value = nil
        }
        guard let value else { throw reader.failure("invalid value for \(field.name)") }
        writer.varint(tag)
        writer.varint(value)
    }

    private static func number(_ text: String, for field: ProtoSchema.Field) -> UInt64? {
        switch field.kind {
        case .int64: Int64(text).map { UInt64(bitPattern: $0) }
        case .int32: Int32(text).map { UInt64(truncatingIfNeeded: $0) }
        case .uint64: UInt64(text)
        case .uint32: UInt32(text).map { UInt64($0) }
        case .enumeration(let name):
            (ProtoSchema.etcd.enumerations[name]?.numbers[text] ?? Int32(text)).map {
                UInt64(truncatingIfNeeded: $0)
            }
        case .bool, .bytes, .string, .message: nil
        }
    }

    /// Empty for other text, which a dictionary would normalize before it looks for a name.
    private static func ascii(_ bytes: [UInt8]) -> String {
        bytes.allSatisfy { $0 < 0x80 } ? String(decoding: bytes, as: UTF8.self) : ""
    }
}
