internal import MartletFormats
public import MartletModel

/// An RDB file that has been read to its end, and has only keys that Martlet can hold.
public struct RDBSnapshot {
    /// Returns the bytes at an offset, or none at the end.
    public typealias Source = (_ offset: Int, _ count: Int) throws -> ByteSlice

    /// Why a file is rejected.
    public struct Rejection: Error, CustomStringConvertible {
        public let description: String
    }

    private let source: Source
    private(set) var streamDatabase: Int64 = 0
    public private(set) var isVerified = false

    /// The counters and groups of the streams that are loaded in pieces, which need them first.
    private(set) var streamEnds: [Int: StreamContents] = [:]

    /// Checks the whole file, and shows the first piece of each key to `visit`.
    init(
        _ source: @escaping Source,
        visit: (RDBReader.Piece) async throws -> Void = { _ in }
    ) async throws {
        self.source = source
        var ends: [Int: StreamContents] = [:]
        let reader: RDBReader = try await read { piece, number in
            if let excess = piece.excess { throw RDBError.unsupported(excess) }
            if piece.isFirst { try await visit(piece) }
            guard piece.isLast, !piece.fitsOneRequest, case .stream(var stream) = piece.contents
            else { return }
            stream.entries = []
            ends[number] = stream
        }
        (streamDatabase, isVerified, streamEnds) = (reader.streamDatabase, reader.isVerified, ends)
    }

    /// Calls `body` with each piece, and the number of its key.
    @discardableResult func read(
        _ body: (RDBReader.Piece, Int) async throws -> Void
    ) async throws -> RDBReader {
        var (offset, number) = (0, 0)
        var failure: (any Error)?
        var reader = RDBReader(limits: MirrorLimits.rdbValue, pieceSize: MirrorLimits.rdbPiece) {
            [source] in
            do {
                let chunk: ByteSlice = try source(offset, MirrorLimits.redisBatchBytes)
                offset += chunk.count
                return chunk
            } catch {
                failure = error
                return .empty
            }
        }
        do {
            while let piece = try reader.next() {
                try await body(piece, number)
                if piece.isLast { number += 1 }
            }
        } catch let error as RDBError {
            let key: String = reader.key.map { ", in the key \($0.excerpt)" } ?? ""
            throw failure ?? Rejection(description: "\(error) (at byte \(reader.position)\(key))")
        }
        if let failure { throw failure }
        return reader
    }
}

extension RDBReader.Piece {
    /// Whether one `RESTORE` takes the whole key.
    var fitsOneRequest: Bool {
        if case .string = contents { return true }
        var size: RDBLimits = contents.footprint
        if case .stream(let stream) = contents {
            let consumers = stream.groups.flatMap(\.consumers)
            size = RDBLimits(
                bytes: size.bytes,
                elements: consumers.reduce(size.elements) { $0 + $1.pending.count }
            )
        }
        return isFirst && isLast && size.bytes <= MirrorLimits.redisBatchBytes
            && size.elements <= 2 * MirrorLimits.rdbPiece.elements
    }

    /// What exceeds the limits of the Redis port.
    fileprivate var excess: String? {
        let (names, values): ([ByteSlice], [ByteSlice]) =
            switch contents {
            case .string(let value): ([], [value])
            case .list(let values): ([], values)
            case .set(let members): (members, [])
            case .zset(let members): (members.map(\.name), [])
            case .hash(let fields): (fields.map(\.name), fields.map(\.value))
            case .stream(let stream): ([], stream.entries.flatMap(\.fields))
            }
        if database >= MirrorLimits.redisDatabases { return "the database \(database)" }
        if let name = ([key] + names).first(where: { $0.count > MirrorLimits.redisNameBytesMax }) {
            return "a key, field or member of \(name.count) bytes"
        }
        return values.first { $0.count > MirrorLimits.redisValueBytesMax }.map {
            "a value of \($0.count) bytes"
        }
    }
}
