internal import MartletEtcdWire
internal import MartletModel

/// A single-key request that is encoded once; only the digits of its key are rewritten.
struct RequestTemplate: Sendable {
    let method: EtcdMethod

    /// The least that a correct response holds.
    let responseBytesMin: Int

    private var message: [UInt8]

    /// Where the key ends, each time it occurs.
    private var keyEnds: [Int] = []
    private let digits: Int

    init(_ operation: Workload.Operation, _ requests: KeyRequests) {
        let valueBytes = requests.keys.valueBytes.upperBound
        let made = requests.request(operation, key: 0, value: Recorder.value(bytes: valueBytes))
        method = made.method
        message = made.message.encoded.array
        responseBytesMin = operation == .get ? valueBytes : 2
        digits = String(requests.keys.count - 1).utf8.count
        let key = requests.key(0).array
        for start in message.indices where message[start...].starts(with: key) {
            keyEnds.append(start + key.count)
        }
    }

    mutating func message(key number: Int) -> ByteSlice {
        for end in keyEnds {
            var rest = number
            for index in (end - digits..<end).reversed() {
                message[index] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
            }
        }
        return ByteSlice(message)
    }
}
