internal import MartletCQueryShims
internal import MartletModel

/// The operations of Google's libprotobuf, on serialized `FileDescriptorProto`s.
enum LibProtobuf {
    /// Parses .proto text, leaving type names and options as written.
    static func parse(_ text: String) throws(SchemaError) -> ByteSlice {
        try output(of: martlet_proto_parse(Array(text.utf8), text.utf8.count))
    }

    /// Validates a file and resolves its names, given its dependencies in topological order.
    ///
    /// `printable` is the linked file with its options in text format.
    static func link(
        _ file: ByteSlice,
        dependencies: [(path: String, file: ByteSlice)]
    ) throws
        -> (linked: ByteSlice, printable: ByteSlice)
    {
        var set = ByteWriter()
        // Confluent's registry also names the file "default".
        for (path, file) in dependencies + [("default", file)] {
            // Field 1 is a set's file and a file's name, of which the last occurrence wins.
            var renamed = ByteWriter(appendingTo: file.array)
            renamed.byte(0x0a)
            renamed.lengthPrefixed(ByteSlice(path))
            set.byte(0x0a)
            set.lengthPrefixed(renamed.slice)
        }
        let files = try ProtobufFields(output(of: martlet_proto_link(set.bytes, set.count))).slices(
            1
        )
        return (files[0], files[1])
    }

    /// Returns one of the google/protobuf/*.proto files.
    static func wellKnownFile(_ path: String) -> ByteSlice? {
        try? output(of: martlet_proto_well_known(Array(path.utf8), path.utf8.count))
    }

    private static func output(of result: OpaquePointer) throws(SchemaError) -> ByteSlice {
        let failed = martlet_proto_failed(result)
        var bytes = [UInt8](repeating: 0, count: martlet_proto_size(result))
        martlet_proto_finish(result, &bytes)
        if failed { throw SchemaError(String(decoding: bytes, as: UTF8.self).abbreviated) }
        return ByteSlice(bytes)
    }
}
