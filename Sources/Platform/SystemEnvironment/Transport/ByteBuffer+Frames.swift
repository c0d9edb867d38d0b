internal import MartletModel
internal import NIOCore

// What `FrameAssembler` takes apart at the other end.
extension ByteBuffer {
    static let ping = ByteBuffer(integer: UInt32(0))

    /// Appends a frame as it goes on the line.
    mutating func writeFrame(_ frame: ByteSlices) {
        writeInteger(UInt32(frame.count), endianness: .little)
        frame.forEach { slice in
            slice.withUnsafeBytes { _ = writeBytes($0) }
        }
    }
}
