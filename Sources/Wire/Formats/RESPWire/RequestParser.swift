/// A violation of the protocol, after which the connection cannot continue.
public struct ProtocolError: Error, Equatable, Sendable {
    /// In Redis's words where it has the same error.
    public let reason: String

    init(_ reason: String) { self.reason = reason }
}

/// Splits a client's bytes into requests: arrays of bulk strings, or inline commands.
///
/// It resumes where its input ended, so the cost is linear however the bytes are divided. It allocates
/// only for bytes that have arrived, and nothing per request.
public struct RequestParser: Sendable {
    public static let argumentsMax = 1 << 18
    public static let inlineBytesMax = 64 << 10

    /// A larger buffer is freed once it is empty.
    private static let keptBytesMax = 64 << 10

    /// A length has a type byte, a sign, at most this many digits and a line ending.
    private static let digitsMax = 10

    private enum State {
        case idle

        /// Within an inline command, up to `length` of which there is no line feed.
        case inline
        case array(missing: Int)
        case complete
    }

    /// The size above which a request is rejected.
    public var requestBytesMax: Int
    public var argumentsMax = Self.argumentsMax

    /// Valid from when `parse` returns true until `consume`.
    public private(set) var request = Request()
    private var state = State.idle

    /// The bytes of the current request that have been parsed.
    private var length = 0

    /// Where the argument of the current request ends that has not arrived completely.
    private var awaitedLength = 0

    /// Whether the current request is inline, whose bytes parsing overwrites.
    private var isInline = false

    public init(requestBytesMax: Int) { self.requestBytesMax = requestBytesMax }

    /// The bytes that have not been consumed.
    public var bufferedBytes: Int { request.bytes.count - request.start }

    /// The bytes that must be buffered before an incomplete request can be parsed further.
    public var expectedBytes: Int { max(bufferedBytes, awaitedLength) }

    /// The memory that the parser holds.
    public var heldBytes: Int { request.bytes.capacity + 16 * request.ranges.capacity }

    public mutating func append(_ bytes: some Collection<UInt8>) {
        if request.start > bufferedBytes {
            request.bytes.removeFirst(request.start)
            request.start = 0
        }
        request.bytes.append(contentsOf: bytes)
    }

    /// Frees the memory that the current input does not need.
    public mutating func releaseSpareCapacity() {
        if request.ranges.isEmpty { request.ranges = [] }
        guard request.bytes.capacity > 2 * expectedBytes else { return }
        let former = exchange(&request.bytes, with: [])
        request.bytes.append(contentsOf: former[request.start...])
        request.start = 0
    }

    /// Returns whether `request` is complete; it stays the same until it is consumed.
    public mutating func parse() throws(ProtocolError) -> Bool {
        while true {
            switch state {
            case .idle:
                guard bufferedBytes > 0 else { return false }
                isInline = request.bytes[request.start] != UInt8(ascii: "*")
                guard !isInline else {
                    state = .inline
                    continue
                }
                guard let (count, end) = try header(at: 0, of: "multibulk") else { return false }
                guard count <= argumentsMax else {
                    throw ProtocolError("invalid multibulk length")
                }
                (state, length) = (.array(missing: max(0, count)), end)
            case .inline: guard try parseInline() else { return false }
            case .array(let missing): guard try parseArguments(missing) else { return false }
            case .complete:
                guard request.ranges.isEmpty else { return true }
                consume()
            }
        }
    }

    /// Frees the positions of the current request's arguments, which `parse` then finds again.
    public mutating func rewind() {
        guard !isInline else { return }
        (state, length, request.ranges) = (.idle, 0, [])
    }

    /// Moves on to the next request.
    public mutating func consume() {
        guard case .complete = state else { preconditionFailure("the request is incomplete") }
        request.start += length
        (state, length, awaitedLength) = (.idle, 0, 0)
        request.ranges.removeAll(keepingCapacity: request.ranges.capacity <= 1_024)
        guard bufferedBytes == 0 else { return }
        request.bytes.removeAll(keepingCapacity: request.bytes.capacity <= Self.keptBytesMax)
        request.start = 0
    }

    private mutating func parseArguments(_ count: Int) throws(ProtocolError) -> Bool {
        var missing = count
        defer { state = missing == 0 ? .complete : .array(missing: missing) }
        while missing > 0 {
            guard length < bufferedBytes else { return false }
            let type = request.bytes[request.start + length]
            guard type == UInt8(ascii: "$") else {
                let shown = (0x20..<0x7f).contains(type) ? Character(Unicode.Scalar(type)) : " "
                throw ProtocolError("expected '$', got '\(shown)'")
            }
            guard let (size, first) = try header(at: length, of: "bulk") else { return false }
            guard size >= 0 else { throw ProtocolError("invalid bulk length") }
            let end = first + size
            guard end <= requestBytesMax else {
                throw ProtocolError("the request is larger than \(requestBytesMax) bytes")
            }
            guard end + 2 <= bufferedBytes else {
                awaitedLength = end + 2
                return false
            }
            guard isLineEnd(at: request.start + end) else {
                throw ProtocolError("invalid CRLF in request")
            }
            request.ranges.append(first..<end)
            length = end + 2
            missing -= 1
        }
        return true
    }

    /// The number on the line at `offset` in the request, and the line's end; nil if it is incomplete.
    private func header(
        at offset: Int,
        of kind: StaticString
    ) throws(ProtocolError) -> (number: Int, end: Int)? {
        let available = request.bytes.count
        var position = request.start + offset + 1
        let isNegative = position < available && request.bytes[position] == UInt8(ascii: "-")
        if isNegative { position += 1 }
        let first = position
        var number = 0
        while position < available, position - first < Self.digitsMax {
            let digit = request.bytes[position] &- UInt8(ascii: "0")
            guard digit < 10 else { break }
            number = number * 10 + Int(digit)
            position += 1
        }
        guard position + 2 <= available else { return nil }
        guard position > first, isLineEnd(at: position) else {
            throw ProtocolError("invalid \(kind) length")
        }
        return (isNegative ? -number : number, position + 2 - request.start)
    }

    private func isLineEnd(at position: Int) -> Bool {
        request.bytes[position] == .carriageReturn && request.bytes[position + 1] == .lineFeed
    }

    private mutating func parseInline() throws(ProtocolError) -> Bool {
        let start = request.start
        let lineFeed = request.bytes[(start + length)...].firstIndex(of: .lineFeed)
        length = lineFeed.map { $0 - start } ?? bufferedBytes
        guard length <= min(Self.inlineBytesMax, requestBytesMax) else {
            throw ProtocolError("too big inline request")
        }
        guard let lineFeed else { return false }
        let words = try InlineCommand.words(in: Array(request.bytes[start..<lineFeed]))
        // A web page chooses the method and path of a browser's request, such as `DEL /key HTTP/1.1`.
        guard
            words.count != 3 || !words[1].starts(with: "/".utf8)
                || !words[2].starts(with: "HTTP/1.".utf8)
        else {
            throw ProtocolError("this port does not serve HTTP")
        }
        // Without its quotes and escapes, each word fits where the line was.
        var position = 0
        for word in words {
            request.bytes.replaceSubrange(
                start + position..<start + position + word.count,
                with: word
            )
            request.ranges.append(position..<position + word.count)
            position += word.count
        }
        (state, length) = (.complete, length + 1)
        return true
    }
}
