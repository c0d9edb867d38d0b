internal import Bytes
internal import HTTP2Wire

/// The head of an HTTP/1.1 request, as far as probes and calls in JSON need it.
struct PlainRequest: Equatable {
    var method: String
    var path: String

    /// The pairs behind the question mark, in their order; a name alone has an empty value.
    var query: [QueryItem] = []

    /// Whether another request may follow on the connection.
    var keepsAlive: Bool

    var body = Body.none

    /// Whether the client waits to be told that its body is wanted.
    var expectsContinue = false

    var metadata = RequestMetadata()

    /// Whether the client speaks HTTP/1.1, and so knows bodies in chunks.
    var takesChunks = true

    /// How its body ends.
    enum Body: Equatable {
        case none
        case bytes(Int)
        case chunks
    }

    struct QueryItem: Equatable {
        var name: String
        var value: String
    }

    func values(of name: String) -> [String] {
        query.filter { $0.name == name }.map(\.value)
    }
}

extension PlainRequest {
    enum Failure: Error, Equatable {
        case malformed
        case headTooLarge
        case bodyTooLarge
        case conflictingKeyspaces

        /// A body that is encoded in another way than in chunks.
        case unknownEncoding
    }

    /// Takes the first whole head from `bytes`; nil while it is not all there.
    static func take(from bytes: inout [UInt8]) throws(Failure) -> PlainRequest? {
        guard let length = headLength(of: bytes) else {
            guard bytes.count <= Limits.plainHeadBytesMax else { throw .headTooLarge }
            return nil
        }
        guard length <= Limits.plainHeadBytesMax else { throw .headTooLarge }
        let lines = bytes[..<length].split(separator: 0x0a, omittingEmptySubsequences: true)
            .map { String(decoding: $0.last == 0x0d ? $0.dropLast() : $0, as: UTF8.self) }
        bytes.removeFirst(length)
        guard let first = lines.first else { throw .malformed }
        return try PlainRequest(requestLine: first, headers: lines.dropFirst())
    }

    /// Up to and with the empty line, which may end in line feeds alone.
    private static func headLength(of bytes: [UInt8]) -> Int? {
        var previous = 0
        for (position, byte) in bytes.enumerated() where byte == 0x0a {
            let line = bytes[previous..<position]
            if position > 0, line.isEmpty || line.elementsEqual([0x0d]) { return position + 1 }
            previous = position + 1
        }
        return nil
    }

    private init(requestLine: String, headers: ArraySlice<String>) throws(Failure) {
        let words = requestLine.split(separator: " ", omittingEmptySubsequences: false)
        guard words.count == 3, words[1].hasPrefix("/"), words[2].hasPrefix("HTTP/1.") else {
            throw .malformed
        }
        method = String(words[0])
        let parts = words[1].split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        path = String(parts[0])
        if parts.count > 1 { query = Self.items(of: parts[1]) }
        takesChunks = words[2] != "HTTP/1.0"
        keepsAlive = takesChunks
        for header in headers where !header.isEmpty { try take(header) }
        // RFC 9112, section 3.2: whoever is on the way may have chosen by another than we see.
        guard metadata.host != nil || !takesChunks else { throw .malformed }
    }

    /// What could be read in two ways is refused: another on the way may have read it in the other.
    private mutating func take(_ header: String) throws(Failure) {
        guard let colon = header.firstIndex(of: ":"), colon > header.startIndex,
            header[..<colon].utf8.allSatisfy({ $0 > 0x20 }),
            header.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7f || $0 == 0x09 })
        else { throw .malformed }
        var bytes = header[header.index(after: colon)...].utf8.drop { $0 <= 0x20 }
        while let last = bytes.last, last <= 0x20 { bytes = bytes.dropLast() }
        let text = String(decoding: bytes, as: UTF8.self)
        let value = text.lowercased()
        switch header[..<colon].lowercased() {
        case "connection": keepsAlive = keepsAlive && !value.contains("close")
        case "content-length": try take(length: value)
        case "transfer-encoding":
            guard value == "chunked" else { throw .unknownEncoding }
            body = .chunks
        case "expect": expectsContinue = value == "100-continue"
        case let name: try metadata.add(name, text)
        }
    }

    private mutating func take(length text: String) throws(Failure) {
        guard let count = Int(text), text.utf8.allSatisfy({ 0x30...0x39 ~= $0 }) else {
            throw .malformed
        }
        if case .bytes(let earlier) = body, earlier != count { throw .malformed }
        if body != .chunks, count > 0 { body = .bytes(count) }
    }

    private static func items(of query: Substring) -> [QueryItem] {
        query.split(separator: "&").map { pair in
            let sides = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            return QueryItem(
                name: PercentEncoding.decode(component: sides[0]),
                value: sides.count > 1 ? PercentEncoding.decode(component: sides[1]) : ""
            )
        }
    }
}
