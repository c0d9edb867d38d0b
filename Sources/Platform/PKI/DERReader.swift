struct MalformedDER: Error {}

/// Reads consecutive DER elements without descending into them (X.690, section 8.1).
///
/// `DER.parse` builds a tree of the whole document, which takes over 30 times the size of a long CRL.
struct DERReader {
    enum Tag: UInt8 {
        case integer = 0x02
        case bitString = 0x03
        case utcTime = 0x17
        case generalizedTime = 0x18
        case sequence = 0x30
        case explicitZero = 0xa0
    }

    typealias Element = (encoded: ArraySlice<UInt8>, content: ArraySlice<UInt8>)

    private var rest: ArraySlice<UInt8>

    init(_ bytes: ArraySlice<UInt8>) { rest = bytes }

    var isAtEnd: Bool { rest.isEmpty }

    mutating func read(_ tag: Tag) throws(MalformedDER) -> Element {
        guard let element = try readIfPresent(tag) else { throw MalformedDER() }
        return element
    }

    /// Returns nil, and consumes nothing, unless the next element has this tag.
    mutating func readIfPresent(_ tag: Tag) throws(MalformedDER) -> Element? {
        guard rest.first == tag.rawValue else { return nil }
        guard rest.count >= 2 else { throw MalformedDER() }
        var start = rest.startIndex + 2
        var length = Int(rest[start - 1])
        if length >= 0x80 {
            let width = length - 0x80
            guard (1...4).contains(width), width <= rest.endIndex - start else {
                throw MalformedDER()
            }
            length = rest[start..<start + width].reduce(0) { $0 << 8 | Int($1) }
            start += width
        }
        let end = start + length
        guard end <= rest.endIndex else { throw MalformedDER() }
        defer { rest = rest[end..<rest.endIndex] }
        return (rest[rest.startIndex..<end], rest[start..<end])
    }
}
