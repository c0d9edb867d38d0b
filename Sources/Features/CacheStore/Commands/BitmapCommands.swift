internal import MartletFormats
internal import MartletModel

/// An integer of up to 64 bits in a string, whose first bit is the highest of its first byte.
private struct BitField {
    private static let offsetMax = Int64(UInt32.max)

    private let offset: Int
    private let width: Int
    let isSigned: Bool

    /// One bit.
    init(at text: ByteSlice) throws(CommandError) {
        (offset, width, isSigned) = (try Self.offset(text, scale: 1), 1, false)
    }

    /// A type such as `i8` or `u4`, at an offset in bits or, after `#`, in fields.
    init(type: ByteSlice, at text: ByteSlice) throws(CommandError) {
        let isSigned = type.hasPrefix("i")
        guard isSigned || type.hasPrefix("u"), let width = type.dropping(1).integer,
            (1...(isSigned ? 64 : 63)).contains(width)
        else {
            throw CommandError(
                "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
            )
        }
        let isScaled = text.hasPrefix("#")
        offset = try Self.offset(text.dropping(isScaled ? 1 : 0), scale: isScaled ? width : 1)
        (self.width, self.isSigned) = (Int(width), isSigned)
    }

    private static func offset(_ text: ByteSlice, scale: Int64) throws(CommandError) -> Int {
        guard let number = text.integer, (0...offsetMax / scale).contains(number) else {
            throw CommandError("ERR bit offset is not an integer or out of range")
        }
        return Int(number * scale)
    }

    /// The bytes that hold the field.
    var bytes: Range<Int> { offset / 8..<(offset + width + 7) / 8 }

    var values: ClosedRange<Int128> { isSigned ? -(mask + 1) / 2...mask / 2 : 0...mask }

    private var mask: Int128 { (1 << width) - 1 }
    private var trailingBits: Int { 8 * bytes.upperBound - offset - width }

    func wrapping(_ value: Int128) -> Int128 {
        ((value - values.lowerBound) & mask) + values.lowerBound
    }

    func value(in string: ByteSlice) -> Int128 { wrapping(word(in: string) >> trailingBits) }

    /// The new contents of `bytes`.
    func storing(_ value: Int128, in string: ByteSlice) -> ByteSlice {
        let word = word(in: string) & ~(mask << trailingBits) | (value & mask) << trailingBits
        return ByteSlice((0..<bytes.count).reversed().map { UInt8(word >> (8 * $0) & 0xff) })
    }

    private func word(in string: ByteSlice) -> Int128 {
        bytes.reduce(0) { $0 << 8 | Int128($1 < string.count ? string[$1] : 0) }
    }
}

/// One operation of `BITFIELD`.
private struct FieldOperation {
    enum Action {
        case get
        case set(Int64)
        case add(Int64)
    }

    enum Overflow {
        case wrap, saturate, fail
    }

    let field: BitField
    let action: Action
    var overflow = Overflow.wrap

    var isWrite: Bool { if case .get = action { false } else { true } }

    static func all(in request: Request) throws(CommandError) -> [FieldOperation] {
        var (index, overflow, operations) = (2, Overflow.wrap, [FieldOperation]())
        while index < request.count {
            let word = request.keyword(index)
            let length = word == "overflow" ? 2 : word == .get ? 3 : 4
            guard length < 4 || word == "set" || word == "incrby", index + length <= request.count
            else { throw .syntax }
            defer { index += length }
            if word == "overflow" {
                switch request.keyword(index + 1) {
                case "wrap": overflow = .wrap
                case "sat": overflow = .saturate
                case "fail": overflow = .fail
                default: throw CommandError("ERR Invalid OVERFLOW type specified")
                }
                continue
            }
            let field = try BitField(type: request[index + 1], at: request[index + 2])
            let number = word == .get ? 0 : try request.integer(index + 3)
            let action: Action = word == .get ? .get : word == "set" ? .set(number) : .add(number)
            operations.append(FieldOperation(field: field, action: action, overflow: overflow))
        }
        return operations
    }

    /// The field's next value, or nil if it overflows under `FAIL`.
    func result(from former: Int128) -> Int128? {
        let exact: Int128 =
            switch action {
            case .get: former
            case .set(let value): field.isSigned ? Int128(value) : Int128(UInt64(bitPattern: value))
            case .add(let step): former + Int128(step)
            }
        return switch overflow {
        case .wrap: field.wrapping(exact)
        case .saturate: min(max(exact, field.values.lowerBound), field.values.upperBound)
        case .fail: field.values.contains(exact) ? exact : nil
        }
    }
}

/// The optional start, end and unit of `BITCOUNT` and `BITPOS`.
private struct BitRange {
    private var start = 0
    private var end: Int?
    private var unitBits = 8

    init(_ request: Request, from index: Int) throws(CommandError) {
        guard request.count <= index + 3 else { throw .syntax }
        if request.count > index { start = Int(try request.integer(index)) }
        if request.count > index + 2, try request.isSecond(index + 2, of: "byte", "bit") {
            unitBits = 1
        }
        if request.count > index + 1 { end = Int(try request.integer(index + 1)) }
    }

    var hasEnd: Bool { end != nil }

    /// Whether the range runs backwards from the end, which `BITCOUNT` checks before it clamps.
    var isInverted: Bool { start < 0 && start > end ?? 0 }

    func bits(in string: ByteSlice) -> Range<Int> {
        let (count, end) = (8 * string.count / unitBits, end ?? -1)
        let first = max(0, start < 0 ? start + count : start)
        let last = min(max(0, end < 0 ? end + count : end), count - 1)
        return first <= last ? first * unitBits..<(last + 1) * unitBits : 0..<0
    }
}

extension ByteSlice {
    /// The bits must not be empty.
    fileprivate func countOnes(in bits: Range<Int>) -> Int {
        let (first, last) = (bits.lowerBound / 8, (bits.upperBound - 1) / 8)
        let before = self[first] >> (8 - bits.lowerBound % 8)
        let after = self[last] << (bits.upperBound - 8 * last)
        return self[first..<last + 1].withSpan { bytes in
            bytes.indices.reduce(0) { $0 &+ bytes[$1].nonzeroBitCount }
        } - before.nonzeroBitCount - after.nonzeroBitCount
    }

    fileprivate func firstBit(isSet: Bool, in bits: Range<Int>) -> Int? {
        withSpan { bytes in
            var mask = UInt8.max >> (bits.lowerBound % 8)
            for index in bits.lowerBound / 8..<(bits.upperBound + 7) / 8 {
                let byte = (isSet ? bytes[index] : ~bytes[index]) & mask
                mask = .max
                guard byte != 0 else { continue }
                let position = 8 * index + byte.leadingZeroBitCount
                return bits.contains(position) ? position : nil
            }
            return nil
        }
    }
}

extension KeySlot {
    mutating func executeOnBitmap(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        if command.signature.access == .read { noteRead() }
        switch command {
        case .getbit:
            try apply(FieldOperation(field: BitField(at: request[2]), action: .get), &reply)
        case .setbit:
            let field = try BitField(at: request[2])
            guard let bit = request[3].integer, bit == 0 || bit == 1 else {
                throw CommandError("ERR bit is not an integer or out of range")
            }
            try grow(to: field.bytes.upperBound)
            try apply(FieldOperation(field: field, action: .set(bit)), &reply)
        case .bitcount:
            let range = try BitRange(request, from: 2)
            let string = try string() ?? .empty
            let bits = range.isInverted ? 0..<0 : range.bits(in: string)
            try store.spend(bytes: bits.count / 4)
            reply.integer(bits.isEmpty ? 0 : string.countOnes(in: bits))
        case .bitpos: reply.integer(try findBit(request))
        default:
            let operations = try FieldOperation.all(in: request)
            if let length = operations.filter(\.isWrite).map(\.field.bytes.upperBound).max() {
                guard command == .bitfield else {
                    throw CommandError("ERR BITFIELD_RO only supports the GET subcommand")
                }
                try grow(to: length)
            }
            _ = try string()
            store.charge(reading: operations.count)
            reply.array(operations.count)
            for operation in operations { try apply(operation, &reply) }
        }
    }

    /// Pads the string with zeros; no write within `length` can fail afterwards.
    private mutating func grow(to length: Int) throws(CommandError) {
        let padding = length - (try string()?.count ?? 0)
        try requireRoom(forString: length)
        guard padding > 0 else { return noteUse() }
        try store.spend(bytes: padding)
        _ = try write(ByteSlice([0]), at: length - 1)
    }

    private mutating func apply(
        _ operation: FieldOperation,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        // A variable for the string would keep it alive, and the write would then copy it.
        let field = operation.field
        let former = field.value(in: try string() ?? .empty)
        guard let value = operation.result(from: former) else { return reply.null() }
        if value != former {
            let part = field.storing(value, in: try string() ?? .empty)
            _ = try write(part, at: field.bytes.lowerBound)
        }
        if case .set = operation.action { return reply.integer(Int64(former)) }
        reply.integer(Int64(value))
    }

    private func findBit(_ request: Request) throws(CommandError) -> Int {
        let bit = try request.integer(2)
        guard bit == 0 || bit == 1 else {
            throw CommandError("ERR The bit argument must be 1 or 0.")
        }
        let range = try BitRange(request, from: 3)
        guard let string = try string() else { return bit == 1 ? -1 : 0 }
        let bits = range.bits(in: string)
        guard !bits.isEmpty else { return -1 }
        let found = string.firstBit(isSet: bit == 1, in: bits)
        try store.spend(bytes: ((found ?? bits.upperBound) - bits.lowerBound) / 4)
        // Without an end, zeros follow the string.
        return found ?? (bit == 0 && !range.hasEnd ? bits.upperBound : -1)
    }
}

extension CompoundCommand {
    func combineBitmaps(_ reply: inout RESPWriter) throws(CommandError) {
        let name = request.keyword(1)
        guard ["and", "or", "xor", "not"].contains(name) else { throw .syntax }
        guard name != "not" || request.count == 4 else {
            throw CommandError("ERR BITOP NOT must be called with a single source key.")
        }
        var sources: [ByteSlice] = []
        for index in keys.dropFirst() {
            try withKey(index) { slot throws(CommandError) in
                slot.noteRead()
                sources.append(try slot.string() ?? .empty)
            }
            try store.spend(bytes: 3 * sources[sources.count - 1].count)
        }
        let lengths = sources.map(\.count)
        let length = lengths.max() ?? 0
        var result = [UInt8](repeating: name == "and" ? .max : 0, count: length)
        func fold(_ operation: (UInt8, UInt8) -> UInt8) {
            for source in sources {
                source.withSpan { bytes in
                    for index in bytes.indices {
                        result[index] = operation(result[index], bytes[index])
                    }
                }
            }
        }
        switch name {
        case "and":
            fold(&)
            for index in (lengths.min() ?? 0)..<length { result[index] = 0 }
        case "or": fold(|)
        case "xor": fold(^)
        default: fold { ~$1 }
        }
        try withKey(2) { slot throws(CommandError) in
            guard length > 0 else { return slot.remove() }
            try slot.requireRoom(forString: length)
            slot.set(ByteSlice(result), expiresAt: 0)
        }
        store.generatedBytes &+= length
        reply.integer(length)
    }
}
