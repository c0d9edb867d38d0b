public import MartletModel

/// The forms in which Redis packs a small collection into one string.
enum Packing {
    case listpack, ziplist, zipmap, intset
}

extension ByteSlice {
    public init(decimal number: some BinaryInteger) { self.init(String(number)) }
}

extension ByteReader {
    private static let terminator: UInt8 = 0xff

    /// All elements, with integers as their decimal text.
    mutating func elements(_ packing: Packing, countMax: Int) throws(DecodeError) -> [ByteSlice] {
        let (count, width) = try header(of: packing)
        let end: Int = bytes.count - (packing == .intset ? 0 : 1)
        var elements: [ByteSlice] = []
        while position < end {
            guard elements.count < countMax else {
                throw .tooLarge("a \(packing) of more than \(countMax) elements")
            }
            switch packing {
            case .listpack: elements.append(try listpackElement())
            case .ziplist: elements.append(try ziplistElement())
            case .zipmap: elements.append(try zipmapElement(isValue: elements.count % 2 == 1))
            case .intset: elements.append(try number(ofBytes: width))
            }
        }
        if packing != .intset, try byte() != Self.terminator { throw .malformed("its end") }
        guard count == nil || count == elements.count else { throw .malformed("its count") }
        return elements
    }

    /// Decompresses the rest, which consists of literal runs and references to earlier output.
    mutating func lzf(expandingTo count: Int) throws(DecodeError) -> ByteSlice {
        var output: [UInt8] = []
        while !isAtEnd, output.count < count {
            let control = Int(try byte())
            if control < 32 {
                output.append(slice: try slice(control + 1))
                continue
            }
            let length: Int = 2 + control >> 5 + (control >> 5 == 7 ? Int(try byte()) : 0)
            let start: Int = output.count - 1 - (control & 31) << 8 - Int(try byte())
            guard start >= 0 else { throw .malformed("a reference") }
            for index in start..<start + length { output.append(output[index]) }
        }
        guard isAtEnd, output.count == count else { throw .malformed("its length") }
        return ByteSlice(output)
    }

    /// The count is nil if it is too large for its field; only an intset has a width.
    private mutating func header(
        of packing: Packing
    ) throws(DecodeError) -> (count: Int?, width: Int) {
        switch packing {
        case .listpack, .ziplist:
            guard try integer(UInt32.self) == bytes.count else { throw .malformed("its size") }
            if packing == .ziplist { try skip(4) }
            let count: UInt16 = try integer()
            return (count == .max ? nil : Int(count), 0)
        case .zipmap:
            let pairs: UInt8 = try byte()
            return (pairs < 254 ? 2 * Int(pairs) : nil, 0)
        case .intset:
            let width = Int(try integer(UInt32.self))
            guard [2, 4, 8].contains(width) else { throw .malformed("its width") }
            return (Int(try integer(UInt32.self)), width)
        }
    }

    private mutating func listpackElement() throws(DecodeError) -> ByteSlice {
        let start: Int = position
        let element: ByteSlice
        switch Int(try byte()) {
        case let first where first < 0x80: element = ByteSlice(decimal: first)
        case let first where first < 0xc0: element = try slice(first & 0x3f)
        case let first where first < 0xe0:
            let bits: Int = (first & 0x1f) << 8 | Int(try byte())
            element = ByteSlice(decimal: bits < 4_096 ? bits : bits - 8_192)
        case let first where first < 0xf0:
            element = try slice((first & 0x0f) << 8 | Int(try byte()))
        case 0xf0: element = try slice(Int(try integer(UInt32.self)))
        case let first where first < 0xf4: element = try number(ofBytes: first - 0xef)
        case 0xf4: element = try number(ofBytes: 8)
        default: throw .malformed("an element's encoding")
        }
        // The size follows in groups of seven bits, and some sizes have a leading group of zero.
        let size: Int = position - start
        var stated = Int(try byte())
        for _ in 0..<4 where stated < size { stated = stated << 7 | Int(try byte() & 0x7f) }
        guard stated == size else { throw .malformed("an element's size") }
        return element
    }

    private mutating func ziplistElement() throws(DecodeError) -> ByteSlice {
        if try byte() == 254 { try skip(4) }
        switch Int(try byte()) {
        case let first where first < 0x40: return try slice(first)
        case let first where first < 0x80: return try slice((first & 0x3f) << 8 | Int(try byte()))
        case 0x80: return try slice(Int(try integer(UInt32.self).byteSwapped))
        case 0xfe: return try number(ofBytes: 1)
        case 0xc0: return try number(ofBytes: 2)
        case 0xf0: return try number(ofBytes: 3)
        case 0xd0: return try number(ofBytes: 4)
        case 0xe0: return try number(ofBytes: 8)
        case let first where (0xf1...0xfd).contains(first): return ByteSlice(decimal: first - 0xf1)
        default: throw .malformed("an element's encoding")
        }
    }

    private mutating func zipmapElement(isValue: Bool) throws(DecodeError) -> ByteSlice {
        let first: UInt8 = try byte()
        let count: Int = first < 254 ? Int(first) : Int(try integer(UInt32.self))
        let unused: Int = isValue ? Int(try byte()) : 0
        return try slice(count + unused)[0..<count]
    }

    /// A signed little-endian number.
    private mutating func number(ofBytes width: Int) throws(DecodeError) -> ByteSlice {
        var bits: Int64 = 0
        for index in 8 - width..<8 { bits |= Int64(try byte()) << (8 * index) }
        return ByteSlice(decimal: bits >> (64 - 8 * width))
    }
}

/// Builds a listpack.
struct ListpackWriter {
    private var body = ByteWriter()
    private var count = 0

    var slice: ByteSlice {
        var whole = ByteWriter(capacity: body.count + 7)
        whole.integer(UInt32(body.count + 7))
        whole.integer(UInt16(clamping: count))
        whole.slice(body.slice)
        whole.byte(0xff)
        return whole.slice
    }

    mutating func number(_ number: some BinaryInteger) {
        append { body in
            if (0..<128).contains(number) { return body.byte(UInt8(number)) }
            body.byte(0xf4)
            body.integer(Int64(truncatingIfNeeded: number))
        }
    }

    mutating func string(_ bytes: ByteSlice) {
        append { body in
            body.byte(bytes.count < 64 ? 0x80 | UInt8(bytes.count) : 0xf0)
            if bytes.count >= 64 { body.integer(UInt32(bytes.count)) }
            body.slice(bytes)
        }
    }

    private mutating func append(_ write: (inout ByteWriter) -> Void) {
        let start: Int = body.count
        write(&body)
        let size: Int = body.count - start
        let groups: Int = 1 + [128, 16_383, 2_097_151, 268_435_455].count { size >= $0 }
        for group in (0..<groups).reversed() {
            body.byte(UInt8(size >> (7 * group) & 0x7f) | (group == groups - 1 ? 0 : 0x80))
        }
        count += 1
    }
}
