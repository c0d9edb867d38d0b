public import MartletModel

/// Writes a response as JSON while its bytes arrive, and buffers at most one number or string.
public struct IncrementalTranscoder {
    /// A message or a bytes field whose end has not arrived.
    private struct Level {
        /// Nil for a bytes field.
        let fields: [UInt32: ProtoSchema.Field]?
        let end: Int
        var last: ProtoSchema.Field?
    }

    private var levels: [Level]
    private var writer = ResponseTranscoder(appendingTo: Array("{".utf8))

    /// The bytes that could not be converted yet, and their offset in the response.
    private var pending: [UInt8] = []
    private var offset = 0

    /// Begins a response of `length` bytes that this server has encoded.
    public init(responseOf method: EtcdMethod, length: Int) {
        let name = ProtoSchema.etcd.methods[method.path]?.response ?? ""
        levels = [Level(fields: ProtoSchema.etcd.messages[name]?.fields ?? [:], end: length)]
    }

    public var isComplete: Bool { levels.isEmpty }

    /// Returns the JSON for the next bytes, which may end anywhere.
    public mutating func convert(_ bytes: ByteSlice) throws(DecodeError) -> [UInt8] {
        var reader = ByteReader(pending.isEmpty ? bytes : ByteSlice(pending + bytes.array))
        while let level = levels.last {
            let left = level.end - offset - reader.position
            guard left >= 0 else { throw .malformed("a field exceeds its message") }
            if left == 0 {
                writer.raw(level.fields == nil ? "\"" : level.last?.isRepeated == true ? "]}" : "}")
                levels.removeLast()
            } else if let fields = level.fields {
                guard try convertField(of: fields, from: &reader) else { break }
            } else {
                // Base64 pads all but whole groups of three bytes.
                let count = left <= reader.remaining ? left : reader.remaining / 3 * 3
                guard count > 0 else { break }
                Base64.encode(try reader.slice(count), into: &writer.text)
            }
        }
        offset += reader.position
        pending = try reader.slice(reader.remaining).array
        guard !isComplete || pending.isEmpty else { throw .malformed("bytes follow the response") }
        return exchange(&writer.text, with: [])
    }

    /// Converts or enters the next field; returns false, and reads nothing, if that takes more bytes.
    private mutating func convertField(
        of fields: [UInt32: ProtoSchema.Field],
        from reader: inout ByteReader
    ) throws(DecodeError) -> Bool {
        var ahead = reader
        guard let tag = try? UInt32(clamping: ahead.varint()) else { return false }
        let start = ahead.position
        // The schema has only varints and fields that begin with their length.
        guard let number = try? ahead.varint() else { return false }
        let length = tag & 7 == 2 ? Int(UInt32(clamping: number)) : 0
        guard let field = fields[tag >> 3] else {
            guard length <= ahead.remaining else { return false }
            try reader.skip(ahead.position + length - reader.position)
            return true
        }
        var inner: Level?
        if length > ahead.remaining {
            let end = offset + ahead.position + length
            switch field.kind {
            case .bytes: inner = Level(fields: nil, end: end)
            case .message(let name):
                inner = Level(fields: ProtoSchema.etcd.messages[name]?.fields ?? [:], end: end)
            default: return false
            }
        }
        writer.begin(field, after: exchange(&levels[levels.count - 1].last, with: field))
        if let inner {
            writer.raw(inner.fields == nil ? "\"" : "{")
            levels.append(inner)
        } else {
            try ahead.skip(length)
            try WireReader.read(ahead.bytes[start..<ahead.position]) { value throws(DecodeError) in
                try writer.value(of: field, tag, from: &value)
            }
        }
        reader = ahead
        return true
    }
}
