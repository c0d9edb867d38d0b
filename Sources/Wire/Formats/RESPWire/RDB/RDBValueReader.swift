internal import MartletModel

/// The encodings of values, by the byte that precedes a key.
enum RDBType: UInt8 {
    case string, list, set, zsetOfText, hash, zset, earlyModule, module
    case hashZipmap = 9
    case listZiplist, setIntset, zsetZiplist, hashZiplist, listOfZiplists, stream1, hashListpack
    case zsetListpack, listOfListpacks, stream2, setListpack, stream3, valkeyExpiringHash
    case expiringHash = 24
    case expiringHashListpack

    /// The first version of the format that only Valkey writes.
    static let valkeyVersion: Int = 80

    init(_ byte: UInt8, version: Int) throws(RDBError) {
        let isValkey: Bool = version == Self.valkeyVersion
        guard let type = Self(rawValue: byte), isValkey ? byte <= 22 : type != .valkeyExpiringHash
        else { throw .unsupported("a record of type \(byte)") }
        self = type
    }

    /// Redis 7.4 writes version 12.
    static func isKnown(version: Int) -> Bool {
        (1...12).contains(version) || version == valkeyVersion
    }

    var packing: Packing? {
        switch self {
        case .hashZipmap: .zipmap
        case .setIntset: .intset
        case .listZiplist, .zsetZiplist, .hashZiplist: .ziplist
        case .hashListpack, .zsetListpack, .setListpack, .expiringHashListpack: .listpack
        default: nil
        }
    }
}

/// Reads one value, in pieces.
struct RDBValueReader {
    private let type: RDBType

    /// The elements or nodes that have not been read.
    private var remaining: UInt64 = 1

    /// The time that the expiries of an `expiringHash` count from.
    private var firstExpiry: Int64 = 0
    private var stream = RDBStreamReader()

    init(_ type: RDBType, from input: inout RDBInput) throws(RDBError) {
        self.type = type
        if type == .module || type == .earlyModule {
            throw .unsupported("a value of the module type \(try input.moduleName())")
        }
        if type == .expiringHash || type == .expiringHashListpack {
            firstExpiry = try input.integer(Int64.self)
        }
        if type != .string, type.packing == nil { remaining = try input.length() }
    }

    var isFinished: Bool { remaining == 0 }

    /// Reads elements or nodes until the piece has reached `size`, or the value ends.
    ///
    /// Only the last piece of a stream has more than entries.
    mutating func piece(
        of size: RDBLimits,
        from input: inout RDBInput
    ) throws(RDBError)
        -> KeyContents
    {
        var piece = Elements()
        while !isFinished, piece.byteCount <= size.bytes, piece.count <= size.elements {
            remaining -= 1
            try read(into: &piece, from: &input)
        }
        switch type {
        case .string: return .string(piece.values[0])
        case .list, .listZiplist, .listOfZiplists, .listOfListpacks: return .list(piece.values)
        case .set, .setIntset, .setListpack: return .set(try distinct(piece.values, by: \.self))
        case .zset, .zsetOfText, .zsetZiplist, .zsetListpack:
            return .zset(try distinct(piece.members, by: \.name))
        case .stream1, .stream2, .stream3:
            var contents = isFinished ? try stream.end(of: type, from: &input) : StreamContents()
            contents.entries = piece.entries
            return .stream(contents)
        default: return .hash(try distinct(piece.fields, by: \.name))
        }
    }

    private mutating func read(
        into piece: inout Elements,
        from input: inout RDBInput
    ) throws(RDBError) {
        if let packing = type.packing { return try add(input.elements(packing), to: &piece) }
        switch type {
        case .listOfZiplists: try add(input.elements(.ziplist), to: &piece)
        case .listOfListpacks:
            let container: UInt64 = try input.length()
            guard container == 1 || container == 2 else { throw .corrupt("a list's node type") }
            try add(container == 1 ? [input.string()] : input.elements(.listpack), to: &piece)
        case .hash: piece.add(field: try input.string(), try input.string(), expiresAt: 0)
        case .valkeyExpiringHash:
            let (name, value) = (try input.string(), try input.string())
            let time: Int64 = try input.integer(Int64.self)
            piece.add(field: name, value, expiresAt: time == -1 ? 0 : max(1, time))
        case .expiringHash:
            let delay = Int64(clamping: try input.length())
            let (time, overflows) = firstExpiry.addingReportingOverflow(delay - 1)
            guard delay == 0 || !overflows && time > 0 else { throw .corrupt("a field's expiry") }
            piece.add(
                field: try input.string(),
                try input.string(),
                expiresAt: delay == 0 ? 0 : time
            )
        case .zset:
            try piece.add(member: input.string(), Double(bitPattern: input.integer(UInt64.self)))
        case .zsetOfText:
            let (name, count) = (try input.string(), try input.byte())
            let text: ByteSlice = count < 253 ? try input.bytes(Int(count)) : .empty
            let infinity: Double = count == 254 ? .infinity : -.infinity
            try piece.add(member: name, count < 254 ? Double(text.text) : infinity)
        case .stream1, .stream2, .stream3: try stream.node(from: &input) { piece.add($0) }
        default: piece.add(try input.string())
        }
    }

    private func add(_ items: [ByteSlice], to piece: inout Elements) throws(RDBError) {
        let isSorted: Bool = type == .zsetZiplist || type == .zsetListpack
        let isPaired: Bool = isSorted || [.hashZipmap, .hashZiplist, .hashListpack].contains(type)
        let width: Int = type == .expiringHashListpack ? 3 : isPaired ? 2 : 1
        guard items.count % width == 0 else { throw .corrupt("a field or member has no value") }
        for index in stride(from: 0, to: items.count, by: width) {
            if width == 1 {
                piece.add(items[index])
            } else if isSorted {
                try piece.add(member: items[index], Double(items[index + 1].text))
            } else {
                guard let time = width == 3 ? items[index + 2].integer : 0, time >= 0 else {
                    throw .corrupt("a field's expiry")
                }
                piece.add(field: items[index], items[index + 1], expiresAt: time)
            }
        }
    }
}

/// Throws if two items have the same name.
func distinct<Item>(_ items: [Item], by name: (Item) -> ByteSlice) throws(RDBError) -> [Item] {
    guard Set(items.map(name)).count == items.count else {
        throw .corrupt("a name occurs twice in one value")
    }
    return items
}

/// A piece while it is read; only one of its arrays is used.
private struct Elements {
    private(set) var values: [ByteSlice] = []
    private(set) var members: [KeyContents.Member] = []
    private(set) var fields: [KeyContents.Field] = []
    private(set) var entries: [StreamContents.Entry] = []
    private(set) var count: Int = 0
    private(set) var byteCount: Int = 0

    mutating func add(_ value: ByteSlice) {
        values.append(value)
        (count, byteCount) = (count + 1, byteCount + value.count)
    }

    mutating func add(member name: ByteSlice, _ score: Double?) throws(RDBError) {
        guard let score, !score.isNaN else { throw .corrupt("a score is not a number") }
        members.append(KeyContents.Member(name, score: score))
        (count, byteCount) = (count + 1, byteCount + name.count)
    }

    mutating func add(field name: ByteSlice, _ value: ByteSlice, expiresAt: Int64) {
        fields.append(KeyContents.Field(name, value, expiresAt: expiresAt))
        (count, byteCount) = (count + 1, byteCount + name.count + value.count)
    }

    mutating func add(_ entry: StreamContents.Entry) {
        entries.append(entry)
        count += 1 + entry.fields.count / 2
        byteCount = entry.fields.reduce(byteCount) { $0 + $1.count }
    }
}

extension RDBInput {
    /// A module type's ID has nine characters of six bits, and then ten bits of its version.
    mutating func moduleName() throws(RDBError) -> String {
        let alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_")
        let id: UInt64 = try length()
        return String(stride(from: 58, through: 10, by: -6).map { alphabet[Int(id >> $0 & 63)] })
    }
}
