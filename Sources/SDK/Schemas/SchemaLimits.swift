/// The limits that bound the time, memory and stack used for untrusted schemas and records.
public enum SchemaLimits {
    /// The size of one schema's text, both as submitted and in canonical form.
    public static let textBytes = 1 << 20

    /// The number of schemas that one schema references, directly or indirectly.
    public static let references = 100

    /// The total size of those schemas.
    public static let referencedBytes = 4 << 20

    /// The length of a qualified name or of a schema's URI.
    public static let nameBytes = 512

    /// The nesting depth of JSON text and of a decoded record; .proto text is limited to 32 levels.
    public static let nesting = 100

    /// The number of steps in the comparison of two schemas.
    public static let comparisonSteps = 1_000_000

    /// The number of incompatibilities reported for one pair of schemas.
    public static let reasons = 50

    /// The approximate memory used by one decoded record, in bytes.
    public static let decodedBytes = 64 << 20

    static func checkSize(of text: String, _ subject: String) throws(SchemaError) {
        guard text.utf8.count <= textBytes else {
            throw SchemaError(
                "\(subject) is larger than \(textBytes) bytes: split it into referenced schemas"
            )
        }
    }
}
