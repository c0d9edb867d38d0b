internal import FoundationEssentials
internal import MartletHost

extension XMLTree {
    /// Encodes the text of an element.
    static func escape(_ text: String) -> String {
        let entities: [Unicode.Scalar: String] = ["&": "&amp;", "<": "&lt;", ">": "&gt;"]
        return text.unicodeScalars.map { entities[$0] ?? String($0) }.joined()
    }

    var date: Date? { Date(iso8601: text.trimmed) }

    /// Whether this listing may be followed by another page; an unknown value does not say that it is the last.
    var isTruncated: Bool {
        self["IsTruncated"].map { !["false", "0"].contains($0.text.trimmed.lowercased()) } ?? false
    }
}

extension Int {
    /// Far above any object that Martlet writes, and low enough for the sum of a million.
    private static let objectBytesMax = 5 << 40

    /// Parses the size that a server reports.
    init?(objectSize text: String) {
        guard let size = Int(text.trimmed), (0...Self.objectBytesMax).contains(size) else {
            return nil
        }
        self = size
    }
}
