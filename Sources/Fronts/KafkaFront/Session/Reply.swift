internal import MartletEnvironment
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// An encoded response frame, in pieces.
///
/// Records are slices of the log's memory, and are copied only when the socket is ready for them.
struct Reply: Sendable {
    let pieces: [ByteSlice]

    /// The file regions for which some of the pieces are placeholders, in the same order.
    let files: [FileBytes]

    /// The size of the pieces that are not placeholders.
    let heldBytes: Int

    /// Set instead of `pieces` for a typed request.
    private(set) var typed: TypedReply?

    init(_ typed: TypedReply, byteCount: Int) {
        (pieces, files, heldBytes) = ([], [], byteCount)
        self.typed = typed
    }

    init(pieces: [ByteSlice], files: [FileBytes] = []) {
        self.pieces = pieces
        self.files = files
        let byteCount = pieces.reduce(0) { $0 + $1.count }
        heldBytes = files.reduce(byteCount) { $0 - $1.bytes.count }
    }
}

/// The response to a typed request; it is a class, so that it adds one word to other replies.
final class TypedReply: Sendable {
    let message: any KafkaMessage
    let correlation: Int32

    init(_ message: any KafkaMessage, to call: Call) {
        var throttled = call.throttleMilliseconds > 0 ? message as? any ThrottledResponse : nil
        throttled?.throttleTimeMs = call.throttleMilliseconds
        self.message = throttled ?? message
        correlation = call.correlation
    }
}

/// What is written to a channel at a time: up to one buffer of bytes, then possibly a file region.
struct ReplyPart {
    /// The buffer holds `bufferBytes` bytes of these, starting at `offset` in the first.
    fileprivate let pieces: ArraySlice<ByteSlice>
    fileprivate let offset: Int
    fileprivate let bufferBytes: Int
    let file: FileBytes?

    var byteCount: Int { bufferBytes + (file?.bytes.count ?? 0) }

    func write(to channel: any SessionChannel) {
        if bufferBytes > 0 {
            channel.write(capacity: bufferBytes) { buffer in
                var (written, skipped) = (0, offset)
                for piece in pieces {
                    guard written < bufferBytes else { break }
                    let count = min(piece.count - skipped, bufferBytes - written)
                    piece.withUnsafeBytes {
                        buffer[written...].copyPrefix(from: $0[skipped..<skipped + count])
                    }
                    (written, skipped) = (written + count, 0)
                }
                return written
            }
        }
        if let file { channel.write(file) }
    }
}

extension Slice<UnsafeMutableRawBufferPointer> {
    fileprivate func copyPrefix(from source: Slice<UnsafeRawBufferPointer>) {
        Base(rebasing: self).copyMemory(from: .init(rebasing: source))
    }
}

/// A reply and the position up to which it has been written.
struct ReplyCursor {
    let reply: Reply
    private var piece = 0
    private var offsetInPiece = 0
    private var file = 0

    init(_ reply: Reply) { self.reply = reply }

    var isAtEnd: Bool { piece == reply.pieces.count }

    /// Advances by one buffer, or past the next file region if that comes first.
    mutating func takePart() -> ReplyPart {
        let (pieces, offset) = (reply.pieces[piece...], offsetInPiece)
        var byteCount = 0
        var region: FileBytes?
        while !isAtEnd, region == nil, byteCount < Limits.bytesPerBufferMax {
            let bytes = reply.pieces[piece]
            if file < reply.files.count, reply.files[file].bytes.isIdentical(to: bytes) {
                region = reply.files[file]
                file += 1
            } else {
                let count = min(bytes.count - offsetInPiece, Limits.bytesPerBufferMax - byteCount)
                byteCount += count
                offsetInPiece += count
                guard offsetInPiece == bytes.count else { break }
            }
            piece += 1
            offsetInPiece = 0
        }
        return ReplyPart(pieces: pieces, offset: offset, bufferBytes: byteCount, file: region)
    }
}
