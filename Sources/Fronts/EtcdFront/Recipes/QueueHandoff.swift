internal import MartletModel

/// What the next replica needs to continue a waiting Lock or Campaign call.
struct QueueHandoff {
    /// A place in a queue, with the claim on its key.
    struct Inheritance {
        let createRevision: Int64
        let enteredRevision: Int64
        let claim: Int64
    }

    let request: ByteSlice

    /// Nil if the former replica keeps its claim, so that the next one must adopt the key with a write.
    let inheritance: Inheritance?

    var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.lengthPrefixed(request)
        if let inheritance {
            writer.integer(inheritance.createRevision)
            writer.integer(inheritance.enteredRevision)
            writer.integer(inheritance.claim)
        }
        return writer.slice
    }
}

extension QueueHandoff {
    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        request = try reader.lengthPrefixed()
        inheritance =
            reader.isAtEnd
            ? nil
            : Inheritance(
                createRevision: try reader.integer(),
                enteredRevision: try reader.integer(),
                claim: try reader.integer()
            )
        guard inheritance?.createRevision ?? 1 > 0 else {
            throw .malformed("invalid create revision")
        }
    }
}
