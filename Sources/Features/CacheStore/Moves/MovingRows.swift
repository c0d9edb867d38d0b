internal import MartletKeyspace
internal import MartletModel

/// Reads keys of any type and size from a partition's rows as pieces, and writes them under new collection IDs.
struct MovingRows {
    private let rows: RowSet

    init(_ rows: RowSet) { self.rows = rows }

    /// Reads the first requests, up to about `KeyPiece.stepBytes`.
    func read(_ requests: [KeyRequest], isConsistent: Bool) -> MoveReply {
        var (reply, budget) = (MoveReply(), KeyPiece.stepBytes)
        for request in requests where budget > 0 && reply.requests.isEmpty {
            reply.number += 1
            let names = Self.rows(of: request.key)
            let metadataRow = rows[names.metadata]
            let revision = UInt64(metadataRow?.revision.number ?? 0)
            let hasChanged = revision == 0 || revision > request.revision
            // The log has the change, so the key is read again later.
            if isConsistent, request.cursor != nil, hasChanged { continue }
            var piece = KeyPiece(request.key)
            piece.value = rows[names.key].map(rows.value)
            piece.metadata = metadataRow.flatMap(metadata)
            piece.registration = WatchRows(rows: rows)[request.key]
            piece.isFirst = request.elements == nil && request.cursor == nil
            budget -= piece.byteCount
            if let rest = readElements(of: request, into: &piece, budget: &budget) {
                (reply.requests, piece.isLast) = ([rest], false)
            }
            reply.pieces.append(piece)
        }
        return reply
    }

    /// Returns the metadata that the key has then.
    @discardableResult
    func write(_ piece: KeyPiece) -> KeyMetadata? {
        let names = Self.rows(of: piece.key)
        let former = rows[names.metadata].flatMap(metadata)
        var (id, metadata) = (former?.collection ?? .empty, piece.metadata)
        if !id.isEmpty, piece.isFirst || !piece.isCollection {
            rows.setUnchecked(RowTag.garbage.key(exchange(&id, with: .empty)), to: .empty)
        }
        if piece.isCollection {
            if id.isEmpty { id = rows.makeCollectionID() }
            metadata?.collection = id
            let start = RowTag.element.key(id).array
            for (name, value) in piece.elements {
                rows.setUnchecked(ByteSlice(start + name.array), to: value)
            }
        }
        rows.setUnchecked(names.key, to: piece.value)
        if metadata != nil || former != nil {
            rows.setUnchecked(names.metadata, to: metadata?.encoded)
        }
        WatchRows(rows: rows).adopt(piece.registration, of: piece.key)
        return metadata
    }

    /// Reads at least one element, and returns what remains of the request.
    private func readElements(
        of request: KeyRequest,
        into piece: inout KeyPiece,
        budget: inout Int
    ) -> KeyRequest? {
        guard piece.isCollection, let id = piece.metadata?.collection else { return nil }
        let (range, countMax) = (
            StoredCollection.keys(of: id), 2 + max(0, budget) / KeyPiece.rowBytes
        )
        func row(of name: ByteSlice) -> ByteSlice { ByteSlice(range.lowerBound.array + name.array) }
        let found: [(name: ByteSlice, row: Row?)] =
            request.elements?.prefix(countMax).map { ($0, rows[row(of: $0)]) }
            ?? rows.rows(
                at: rows.ranks(of: row(of: request.cursor ?? .empty)..<range.upperBound)
                    .prefix(countMax)
            ).map { ($0.key.dropping(range.lowerBound.count), $0) }
        for (name, row) in found {
            guard budget > 0 || piece.elements.isEmpty else {
                var rest = request
                rest.elements?.removeFirst(piece.elements.count)
                if rest.elements == nil { rest.cursor = name }
                if piece.isFirst { rest.revision = UInt64(rows.base.revision.number) }
                return rest
            }
            piece.elements.append((name, row.map(rows.value)))
            budget -= KeyPiece.rowBytes + name.count + (row?.valueByteCount ?? 0)
        }
        return nil
    }

    private func metadata(in row: Row) -> KeyMetadata? {
        let metadata = KeyMetadata(rows.value(of: row))
        if metadata == nil { rows.fail(.error(.invalidRow)) }
        return metadata
    }

    private static func rows(of key: CacheKey) -> (key: ByteSlice, metadata: ByteSlice) {
        let position = KeyPosition.of(key)
        return (
            RowTag.key.key(at: position, name: key.bytes),
            RowTag.metadata.key(at: position, name: key.bytes)
        )
    }
}
