public import MartletModel

/// The version of the protocol that a connection has chosen with `HELLO`.
public enum RESPVersion: UInt8, Sendable {
    case two = 2
    case three
}

/// Encodes replies, and requests, which are arrays of bulk strings.
public struct RESPWriter: Sendable {
    public var version: RESPVersion
    public private(set) var bytes: [UInt8] = []

    public init(_ version: RESPVersion = .two, capacity: Int = 0) {
        self.version = version
        if capacity > 0 { bytes.reserveCapacity(capacity) }
    }

    /// The bytes that `fill` writes.
    public static func encode(
        _ version: RESPVersion = .two,
        _ fill: (inout RESPWriter) -> Void
    ) -> ByteSlice {
        var writer = RESPWriter(version)
        fill(&writer)
        return writer.slice
    }

    public var count: Int { bytes.count }

    public var slice: ByteSlice { ByteSlice(bytes) }

    /// Removes everything, and frees a buffer that is larger than `capacity`.
    public mutating func removeAll(keepingUpTo capacity: Int) {
        bytes.removeAll(keepingCapacity: bytes.capacity <= capacity)
    }

    /// Moves the bytes to a buffer of their size.
    public mutating func releaseSpareCapacity() {
        guard bytes.capacity > bytes.count else { return }
        let former = exchange(&bytes, with: [])
        bytes.append(slice: ByteSlice(former))
    }

    /// Removes what was written after the first `count` bytes.
    public mutating func truncate(to count: Int) { bytes.removeLast(bytes.count - count) }

    /// Appends values that are already encoded.
    public mutating func encoded(_ values: ByteSlice) { bytes.append(slice: values) }

    public mutating func ok() { literal("+OK\r\n") }

    public mutating func status(_ text: String) { line("+", text) }

    /// Writes an error, whose first word is its code, such as `ERR`.
    public mutating func error(_ text: String) { line("-", text) }

    public mutating func integer(_ number: Int64) { header(":", number) }

    public mutating func integer(_ number: Int) { header(":", Int64(number)) }

    /// Writes 1 or 0, which is how both versions answer yes or no.
    public mutating func flag(_ isSet: Bool) { literal(isSet ? ":1\r\n" : ":0\r\n") }

    public mutating func null() { literal(version == .two ? "$-1\r\n" : "_\r\n") }

    public mutating func nullArray() { literal(version == .two ? "*-1\r\n" : "_\r\n") }

    /// Writes a bulk string, or null.
    public mutating func bulk(_ value: ByteSlice?) {
        guard let value else { return null() }
        header("$", Int64(value.count))
        // The line ending must not make a large buffer double.
        if value.count > 4_096, bytes.capacity - bytes.count < value.count + 2 {
            bytes.reserveCapacity(max(2 * bytes.count, bytes.count + value.count + 64))
        }
        bytes.append(slice: value)
        literal("\r\n")
    }

    public mutating func text(_ text: String) { bulk(ByteSlice(text)) }

    /// Writes text that a terminal should show as it is.
    public mutating func verbatim(_ text: String) {
        guard version == .three else { return self.text(text) }
        header("=", Int64(text.utf8.count + 4))
        bytes += "txt:\(text)\r\n".utf8
    }

    /// Begins an array, whose elements must follow.
    public mutating func array(_ count: Int) { header("*", Int64(count)) }

    /// Begins a map, whose keys and values must follow in turn.
    public mutating func map(_ count: Int) {
        version == .two ? array(2 * count) : header("%", Int64(count))
    }

    /// Begins a set, whose members must follow.
    public mutating func set(_ count: Int) { header(version == .two ? "*" : "~", Int64(count)) }

    /// Writes a floating-point number that is already formatted.
    public mutating func double(_ digits: String) {
        version == .two ? text(digits) : line(",", digits)
    }

    public mutating func bulks(_ values: [ByteSlice]) {
        array(values.count)
        for value in values { bulk(value) }
    }

    public mutating func request(_ request: Request) {
        array(request.count)
        for index in 0..<request.count { bulk(request[index]) }
    }

    private mutating func literal(_ text: StaticString) {
        text.withUTF8Buffer { bytes.append(contentsOf: $0) }
    }

    /// Line breaks become spaces, so that text from a client cannot forge a reply.
    private mutating func line(_ type: Unicode.Scalar, _ text: String) {
        bytes.append(UInt8(ascii: type))
        bytes += text.utf8.lazy.map { $0 == .carriageReturn || $0 == .lineFeed ? 32 : $0 }
        literal("\r\n")
    }

    private mutating func header(_ type: Unicode.Scalar, _ number: Int64) {
        var digitCount = 1
        var rest = number.magnitude
        while rest >= 10 { (rest, digitCount) = (rest / 10, digitCount + 1) }
        bytes.append(addingCapacity: digitCount + 4) { span in
            span.append(UInt8(ascii: type))
            if number < 0 { span.append(UInt8(ascii: "-")) }
            span.append(repeating: 0, count: digitCount)
            var rest = number.magnitude
            for place in 1...digitCount {
                span[span.count - place] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
            }
            span.append(.carriageReturn)
            span.append(.lineFeed)
        }
    }
}
