public import MartletModel

public enum BytesEncoding: String, Sendable, Codable, CaseIterable {
    case utf8, base64

    public func decode(_ text: String, of name: String) throws(APIError) -> ByteSlice {
        guard self == .base64 else { return ByteSlice(text) }
        guard let bytes = Base64.decode(Array(text.utf8)) else {
            throw APIError(.invalidRequest, "\(name) is not valid base64")
        }
        return ByteSlice(bytes)
    }
}

/// A key or value in a response: text if it is valid UTF-8, and otherwise base64.
public struct BytesField: Sendable, Codable, Equatable {
    public let data: String
    public let encoding: BytesEncoding
    public let size: Int
    public let truncated: Bool

    public init(_ bytes: ByteSlice, limit: Int = .max) {
        size = bytes.count
        truncated = size > limit
        var count = min(size, limit)
        // The cut must not split a character, which has at most three continuation bytes.
        while truncated, count > max(0, limit - 3), bytes[count] & 0xc0 == 0x80 { count -= 1 }
        let text = String(validating: bytes[0..<count].array, as: UTF8.self)
        data = text ?? Base64.encode(bytes[0..<count]).text
        encoding = text == nil ? .base64 : .utf8
    }
}

/// A key or value in a request.
public struct BytesInput: Sendable, Codable {
    public let data: String
    public let encoding: BytesEncoding?

    public func bytes(of name: String) throws(APIError) -> ByteSlice {
        try (encoding ?? .utf8).decode(data, of: name)
    }
}
