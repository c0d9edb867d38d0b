/// A named value that travels with a record; a record may repeat a name.
public struct RecordHeader: Sendable, Hashable {
    /// The header's name.
    public var name: String

    /// The header's value; nil is distinct from empty.
    public var value: [UInt8]?

    /// Creates a header.
    ///
    /// - Parameters:
    ///   - name: The header's name.
    ///   - value: The header's value, or nil for none.
    public init(name: String, value: [UInt8]?) {
        self.name = name
        self.value = value
    }

    /// Creates a header whose value is UTF-8 text.
    ///
    /// - Parameters:
    ///   - name: The header's name.
    ///   - value: The header's value.
    public init(name: String, value: String) { self.init(name: name, value: Array(value.utf8)) }
}
