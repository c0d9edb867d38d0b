public import MartletKafkaWire
public import MartletModel

extension KafkaMessage {
    /// Encodes a request with its size and header; records are not copied.
    public func frame(version: Int16, correlationID: Int32 = 0, clientID: String) -> [ByteSlice] {
        var writer = KafkaWriter()
        let header = KafkaRequestHeader(
            api: Self.api,
            version: version,
            correlationID: correlationID,
            clientID: ByteSlice(clientID)
        )
        writer.request(self, header)
        return writer.take()
    }

    /// Decodes a response from a frame without its size field.
    public init(frame: ByteSlice, version: Int16) throws(KafkaClientError) {
        var reader = KafkaReader(frame)
        reader.screensText = false
        do throws(DecodeError) {
            _ = try reader.responseHeader(of: Self.api, version: version)
            self = try Self(decoding: &reader, version: version)
        } catch {
            throw .invalidResponse("\(Self.api.name): \(error)")
        }
    }
}
