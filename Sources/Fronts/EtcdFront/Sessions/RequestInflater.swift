internal import MartletCompression
internal import MartletEtcdWire
internal import MartletModel

/// Decompresses one connection's gzip requests.
///
/// gzip expands up to a thousandfold, so the output is limited for each message and for each read.
struct RequestInflater {
    private var bytesInRead = 0

    mutating func beginRead() { bytesInRead = 0 }

    /// `limit` is the size of the largest request; the errors are grpc-go's.
    mutating func inflate(
        _ message: UnsafeRawBufferPointer,
        limit: Int
    ) -> Result<ByteSlice, GRPCStatus> {
        guard bytesInRead < Limits.messagesInflatedPerReadMax * limit else {
            return .failure(ErrorMapping.throttled)
        }
        do throws(CompressionError) {
            let input = ByteSlice(copying: message)
            let output = try CompressionCodec.gzip.decompressed(input, limit: limit)
            bytesInRead += output.count
            return .success(output)
        } catch {
            // A damaged message may have been inflated almost to the limit too.
            bytesInRead += limit
            return .failure(error == .malformed(.gzip) ? .notGzip : .inflated(beyond: limit))
        }
    }
}
