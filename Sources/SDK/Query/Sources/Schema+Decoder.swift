package import MartletSchemas

extension Schema {
    /// Converts this schema's keys and values for a query.
    package var queryDecoder: SchemaDecoder {
        SchemaDecoder(memoryBytes: memoryBytes) { [self] bytes in
            try decode(WireRecord(bytes)?.payload ?? [])
        }
    }
}
