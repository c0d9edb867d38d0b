/// Enforces the limits on nesting and memory while one value is decoded.
///
/// The size of the input is no bound: in Avro, a few bytes can announce billions of nulls.
struct DecodingBudget {
    /// The approximate memory of one value, without the content of its strings.
    static let bytesPerValue = 48

    private var remaining = SchemaLimits.decodedBytes

    /// Accounts for one value inside `depth` containers, and for `bytes` of text.
    mutating func charge(depth: Int = 0, bytes: Int = 0) throws(SchemaError) {
        guard depth <= SchemaLimits.nesting else {
            throw SchemaError("values are nested more than \(SchemaLimits.nesting) levels deep")
        }
        remaining -= Self.bytesPerValue + bytes
        guard remaining >= 0 else {
            throw SchemaError("the decoded value is larger than \(SchemaLimits.decodedBytes) bytes")
        }
    }
}
